from pycorosync.library import *  # noqa: F403
