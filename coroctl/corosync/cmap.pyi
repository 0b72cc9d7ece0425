from pycorosync.cmap import *  # noqa: F403
