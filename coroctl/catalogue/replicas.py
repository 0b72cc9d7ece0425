"""The words for a node's copy of the service's data, in tables."""

from __future__ import annotations

from coroctl.model import Replica, ReplicaHealth, Stale
from coroctl.words import size

_WORDS = {
    ReplicaHealth.PRIMARY: "primary",
    ReplicaHealth.NO_COPY: "no copy",
    ReplicaHealth.NOT_FOLLOWING: "stalled",
}


def lag(replica: Replica) -> str:
    """Return a replica's lag, or in its place why it has none."""
    if replica.awaited:
        return "awaited"
    if replica.stale is not Stale.OFF and not replica.lag_bytes:
        return "stale"
    return _WORDS.get(replica.state) or ("?" if replica.lag_bytes is None else size(replica.lag_bytes))
