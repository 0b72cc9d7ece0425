from pycorosync.cpg import *  # noqa: F403
