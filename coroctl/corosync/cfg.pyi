from pycorosync.cfg import *  # noqa: F403
