from collections.abc import Iterable

from pycorosync.corotypes import *  # noqa: F403

def node_ids(numbers: Iterable[int]) -> tuple[int, ...]: ...
