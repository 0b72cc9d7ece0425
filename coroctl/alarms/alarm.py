"""Define an alarm: severity, kind, reason and advice."""

from __future__ import annotations

from enum import Enum, IntEnum
from typing import NamedTuple

from coroctl.model import Mastership, NodeId, Snapshot


class Severity(Enum):
    CRITICAL = "critical"
    """Something does not work, or is not safe to leave as it is."""
    WARNING = "warning"
    """Everything works, but with less in reserve than it should have."""


class Kind(Enum):
    """The subject of an alarm. ``check --ignore`` uses these words."""

    COROSYNC = "corosync"
    BLIND = "blind"
    QUORUM = "quorum"
    MARGIN = "margin"
    NODE = "node"
    CONFIGURATION = "configuration"
    STARVED = "starved"
    LINK = "link"
    FLAPPING = "flapping"
    LATENCY = "latency"
    CUT = "cut"
    TOKEN = "token"  # noqa: S105 - totem's token
    DAEMON = "daemon"
    CLOCK = "clock"
    MASTER = "master"
    SERVICE = "manager"
    LEASE = "lease"
    FAILOVER = "failover"
    DEAD_MAN = "dead-man"
    GUARD = "guard"
    LISTENER = "corolistener"
    RECOVERY = "recovery"
    VMS = "machines"
    PACEMAKER = "pacemaker"
    PROXMOX = "proxmox"


class Rank(IntEnum):
    """How much an alarm matters for the service, the worst first."""

    ENDS_SERVICE = 0
    BROKEN = 1
    """Something does not work, such as VMs that are paused."""
    NO_RESERVE = 2
    """The next failure would end the service, or let it run twice."""
    MINOR = 3


_ENDS_SERVICE = frozenset({Kind.MASTER, Kind.SERVICE})
_NO_RESERVE = frozenset({Kind.MARGIN, Kind.FAILOVER})
_RUNS_TWICE = frozenset({"guard.unguarded", "guard.starts-at-boot"})


class Alarm(NamedTuple):
    severity: Severity
    kind: Kind
    text: str
    todo: str
    node: NodeId | None = None
    """The node with the problem; None if it concerns the cluster."""
    which: str = ""
    """Distinguishes alarms of the same kind; empty if the kind has only one."""
    action: str = ""
    """The name of the operators' action on `node` that helps, such as ``resume``; empty if none does."""
    link: int | None = None
    """The number of the link to `node` that has the problem; None if it is not about a link."""
    former_masters: tuple[NodeId, ...] = ()
    """The nodes that must surely be silent before the next master takes over."""

    @property
    def code(self) -> str:
        """The alarm's code, such as ``failover`` or ``corolistener.state-lost``. It never changes, unlike the texts."""
        return f"{self.kind.value}.{self.which}" if self.which else self.kind.value

    @property
    def rank(self) -> Rank:
        # Other alarms of kind QUORUM, such as quorum.device, do not say that there is no quorum.
        if self.kind in _ENDS_SERVICE or self.code == Kind.QUORUM.value:
            return Rank.ENDS_SERVICE
        if self.severity is Severity.CRITICAL or self.kind is Kind.VMS:
            return Rank.BROKEN
        return Rank.NO_RESERVE if self.kind in _NO_RESERVE or self.code in _RUNS_TWICE else Rank.MINOR


def to_json(alarm: Alarm) -> dict[str, object]:
    """Return the alarm in the format of docs/status-json.md."""
    return {
        "code": alarm.code,
        "severity": alarm.severity.value,
        "kind": alarm.kind.value,
        "text": alarm.text,
        "todo": alarm.todo,
        "node": alarm.node,
        "former_masters": list(alarm.former_masters),
    }


def which(code: str) -> str:
    """Convert a daemon's code to the second part of an alarm's: ``STATE_LOST`` becomes ``state-lost``."""
    return code.lower().replace("_", "-")


def serves(who: str, mastership: Mastership | None) -> str:
    """Return ``n1 serves 10.0.0.100``; without the address if none is known."""
    address = mastership.address.partition("/")[0] if mastership else ""
    return f"{who} serves {address}" if address else f"{who} serves"


def nobody_serves(snapshot: Snapshot) -> str:
    """Return the sentence that no master is known. It claims only as much as this node can know."""
    return serves("nobody" if snapshot.would_know_master else "nobody heard here", snapshot.mastership)
