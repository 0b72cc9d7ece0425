from pycorosync.quorum import *  # noqa: F403
