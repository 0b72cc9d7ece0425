from pycorosync.votequorum import *  # noqa: F403
