"""`pycorosync.votequorum`, with the exceptions of release 0.1."""

from coroctl.corosync import _instantiate

_instantiate(globals())
