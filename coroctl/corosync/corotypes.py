"""`pycorosync.corotypes`, with the exceptions of release 0.1."""

from collections.abc import Iterable

from coroctl.corosync import _instantiate

_instantiate(globals())


def node_ids(numbers: Iterable[int]) -> tuple[int, ...]:
    return tuple(numbers)
