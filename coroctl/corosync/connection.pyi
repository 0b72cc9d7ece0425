from pycorosync.connection import *  # noqa: F403
