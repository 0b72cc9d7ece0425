"""Choose the lease and the token of a new cluster, and say what a long lease means for the service network's checks.

A service has data if it mounts a block device or has a replica. Its token is left alone if pcs, crmsh or Proxmox VE
manages the file. A change of the lease affects `network_grace_ms` at once, and the lease itself only at the next change
of master.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.conf.cluster import read_cluster

if TYPE_CHECKING:
    from coroctl.conf.cluster import ListenerConf
    from coroctl.conf.document import Document

DATA_LEASE_MS: Final = 5000
"""With the default heartbeat, this lease outlasts a network pause of three seconds (docs/internals/lease.md)."""
_USUAL_HEARTBEAT_MS: Final = 200
_LONGEST_MS: Final = 7800
"""The slack covers the clock drift of a lease up to about this length (rules/corolistener.py)."""
_USUAL_TOKEN_FITS_MS: Final = 4000
"""With its default token, corosync keeps its quorum in every pause that a lease of this length outlasts."""
_TOKEN_BELOW_LEASE_MS: Final = 1000
_TOKEN_KEYS: Final = ("totem.token", "totem.token_coefficient", "totem.consensus")
_WITHOUT_GRACE_MS: Final = 2000


def with_fitting_timing(document: Document, *, shared_disk: bool, keep_token: bool = False) -> Document:
    """Return a new cluster's file with a long lease and a token to match, if its service has data.

    The loss of the lease kills the service, which ends a database's sessions and costs a crash recovery. Values that
    the file sets are kept. `keep_token` is for a corosync on whose timing other software depends.
    """
    listener = read_cluster(document).listener
    if not (shared_disk or _is_replicated(listener)):
        return document
    lease_ms = listener.lease_ms
    if document.get("corolistener.lease_ms") is None:
        # A pause also costs the heartbeat interval before it, and the one after it.
        lease_ms = min(DATA_LEASE_MS + 2 * max(listener.heartbeat_ms - _USUAL_HEARTBEAT_MS, 0), _LONGEST_MS)
        document = document.set("corolistener.lease_ms", str(lease_ms))
    if keep_token or lease_ms <= _USUAL_TOKEN_FITS_MS or any(document.get(key) is not None for key in _TOKEN_KEYS):
        return document
    return document.set("totem.token", str(lease_ms - _TOKEN_BELOW_LEASE_MS))


def _is_replicated(listener: ListenerConf) -> bool:
    """Return True if the standbys have a copy, whether corolistener or a program such as Patroni picks the primary."""
    return bool(listener.replica_position or listener.standby_service) or listener.node_check_passes == "one"


def network_grace_ms(lease_ms: int) -> int:
    """Return how much longer than usual pings may go unanswered before a node counts as without its network.

    Without that time, a master would hand its role over during a pause that its lease outlasts.
    """
    return max(lease_ms - _WITHOUT_GRACE_MS, 0)
