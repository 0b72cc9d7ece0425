"""The changes that operators can request, in one table: commands, console, sockets, daemons and simulator read it.

Also defines what the preflight of a change consists of. This module only holds data.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import Self

LARGEST_PRIO = 1_000_000
LONGEST_PAUSE_S = 24 * 3600
APPLIED_BYTES = 45_000
"""``conf apply`` accepts a file up to this size, which fits into one request in Base64."""


class Risk(Enum):
    """The worst effect that a change can have on the service."""

    NONE = "does not interrupt the service"
    MAY_MOVE = "may move the virtual IP and the service"
    MOVES = "moves the virtual IP and the service"
    STOPS_VM = "may stop a VM and start it on another node"
    SHUTS_DOWN = "shuts VMs down"
    RUNS_TWICE = "can corrupt data if the node is still running"
    LOSES_DATA = "may lose acknowledged commits"
    ONE_COPY = "risks the loss of acknowledged commits if the master's disk fails"
    UNWATCHED = "leaves a failed service down until the pause ends"


class ChangeKind(Enum):
    """One row for each kind of change. Daemons send each other the number of the row: add new rows at the end."""

    _value_: str
    """Its name in logs and in JSON."""
    command: str
    """The command that requests it, without ``coroctl``."""
    verb: str
    """The verb on control.sock, which root and one group may use. status.sock takes no change."""
    arguments: Collection[str]
    """The arguments of the verb, besides those of every change (docs/reference/sockets.md)."""
    key: str
    """The key in the console; empty if the console does not offer the change, because choosing a row is not enough."""
    risk: Risk
    help: str
    """One line for ``coroctl help commands`` and the console's menu."""

    # fmt: off
    PRIORITY = ("priority", "priority", "set-priority", {"node", "value"}, "p", Risk.MAY_MOVE,
                "set a node's priority: the highest becomes master")
    PROMOTE = ("promote", "promote", "promote", {"node"}, "P", Risk.MOVES,
               "make a node master by giving it the highest priority")
    SUSPEND = ("suspend", "suspend", "suspend", {"node", "reason"}, "s", Risk.MAY_MOVE,
               "take a node out of service until it is resumed")
    RESUME = ("resume", "resume", "resume", {"node"}, "r", Risk.MAY_MOVE,
              "return a suspended node to service")
    NODE_ADD = ("node add", "node add", "node-add", {"node", "value", "name", "addresses", "witness"}, "",
                Risk.MAY_MOVE, "add a node to corosync.conf on all nodes")
    NODE_REMOVE = ("node remove", "node remove", "node-remove", {"node"}, "", Risk.MAY_MOVE,
                   "remove a node from corosync.conf on all nodes")
    RESTORE = ("restore", "conf restore", "conf-restore", {"former"}, "", Risk.MAY_MOVE,
               "restore an earlier corosync.conf on all nodes")
    ADOPT = ("adopt", "conf adopt", "conf-adopt", (), "", Risk.MAY_MOVE,
             "replace this node's corosync.conf with the cluster's")
    VM_ADOPT = ("machine adopt", "vm adopt", "machine-adopt", {"machine", "node"}, "i", Risk.NONE,
                     "let corolistener manage an existing VM")
    VM_FORGET = ("machine forget", "vm forget", "machine-forget", {"machine"}, "F", Risk.NONE,
                      "stop managing a VM, and leave it as it is")
    VM_MOVE = ("machine move", "vm move", "machine-move", {"machine", "node", "cold"}, "M",
                    Risk.STOPS_VM, "move a VM to another node, live if possible")
    CONFIRM_DEAD = ("confirm-dead", "confirm-dead", "confirm-dead", {"node"}, "D", Risk.RUNS_TWICE,
                    "confirm that a node is powered off, to recover its VMs")
    ACCEPT_DATA_LOSS = ("accept-data-loss", "accept-data-loss", "accept-data-loss", {"node"}, "A", Risk.LOSES_DATA,
                        "give up a node's commits so that the service can start")
    MARK = ("mark", "node mark", "mark", {"node", "record"}, "", Risk.NONE,
            "record the stage of a node's maintenance")
    MAINTENANCE = ("maintenance", "maintenance", "maintenance", {"node"}, "T", Risk.MAY_MOVE,
                   "take a node out of service, and move its VMs away")
    MAINTENANCE_END = ("maintenance end", "maintenance --end", "maintenance-end", {"node"}, "E", Risk.MAY_MOVE,
                       "return a node to service, and move its VMs back")
    SINGLE_COPY = ("accept-single-copy", "accept-single-copy", "accept-single-copy", {"node"}, "Y", Risk.ONE_COPY,
                   "let the master commit without its only standby")
    DRILL = ("drill", "drill", "drill", {"node"}, "R", Risk.MOVES,
             "test standbys by switching over to them, and back")
    SET = ("set", "conf set", "conf-set", {"setting"}, "", Risk.MAY_MOVE,
           "change a setting of corolistener on all nodes")
    APPLY = ("apply", "conf apply", "conf-apply", {"content", "priorities"}, "", Risk.MAY_MOVE,
             "apply the settings in a file to all nodes")
    PAUSE = ("pause", "pause", "pause", {"seconds", "reason"}, "H", Risk.UNWATCHED,
             "let the service stop or fail, without a failover")
    PAUSE_END = ("pause end", "pause --end", "pause-end", (), "U", Risk.MAY_MOVE,
                 "end the pause, and monitor the service again")
    VM_STOP = ("machine stop", "vm stop", "machine-stop", {"machine", "all"}, "d", Risk.SHUTS_DOWN,
               "shut a VM down, and keep it off")
    VM_START = ("machine start", "vm start", "machine-start", {"machine", "all"}, "u", Risk.NONE,
                "start a VM, and keep it running")
    # fmt: on

    def __new__(cls, value: str, *columns: Any) -> Self:
        self = object.__new__(cls)
        self._value_ = value
        self.command, self.verb, self.arguments, self.key, self.risk, self.help = columns
        return self

    @property
    def label(self) -> str:
        """A word or two for a menu or the footer."""
        if self is ChangeKind.MAINTENANCE_END:
            return "End maintenance"
        if self is ChangeKind.PAUSE_END:
            return "End pause"
        return self.command.split()[-1].replace("-", " ").capitalize()


PROCEDURES = frozenset({ChangeKind.MAINTENANCE, ChangeKind.MAINTENANCE_END, ChangeKind.DRILL})
"""The sequences of other changes, which a client carries out (maintenance/, drill/). No daemon takes their verbs."""
ENDS_A_WAIT = frozenset({ChangeKind.CONFIRM_DEAD, ChangeKind.ACCEPT_DATA_LOSS})
"""These may also name a node that is no longer in the nodelist, by its ID."""
ABOUT_VMS = frozenset(kind for kind in ChangeKind if "machine" in kind.arguments) | {ChangeKind.CONFIRM_DEAD}
"""The changes that the VM core carries out. They do not change the configuration."""
OF_A_PAUSE = frozenset({ChangeKind.PAUSE, ChangeKind.PAUSE_END})
"""The master's daemon carries these out, without the core."""
KEEP_THE_FILE = ABOUT_VMS | OF_A_PAUSE | {ChangeKind.ACCEPT_DATA_LOSS}
"""The changes that leave corosync.conf as it is."""
OF_SETTINGS = frozenset({ChangeKind.SET, ChangeKind.APPLY})
"""These changes can name programs that run as root, so they require root. Every host tries them first."""
IN_CONSOLE = tuple(one for one in ChangeKind if one.key and "machine" not in one.arguments)
"""The changes that the console offers for a node."""
ON_VMS = (ChangeKind.VM_MOVE, ChangeKind.VM_STOP, ChangeKind.VM_START, ChangeKind.VM_FORGET, ChangeKind.VM_ADOPT)
"""The changes that the console offers for a VM, in the order of its menu."""
ON_ALL_VMS = {ChangeKind.VM_STOP: "Z", ChangeKind.VM_START: "B"}
"""The changes that it offers for all VMs at once, with their keys."""


class Verdict(Enum):
    """The result of one check."""

    PASS = "pass"  # noqa: S105
    WARN = "warn"
    FAIL = "fail"


class Check(NamedTuple):
    """One check of a preflight, and its result."""

    name: str
    """One word, which --force takes."""
    verdict: Verdict
    reason: str
    safety: bool = False
    """Whether the check concerns safety: such a check cannot be forced."""


class Effect(NamedTuple):
    """One effect of a change, in words."""

    what: str
    """configuration, applies, address, manager, machines or quorum; for VMs: machine, recovery, role or danger."""
    text: str


class Seen(NamedTuple):
    """The state that the operator saw when asking for a change. The daemon refuses the change if it is outdated."""

    term: int
    """The lease's term; 0 if there is no lease."""
    version: int
    digest: str

    @property
    def text(self) -> str:
        """The state as one word, for ``--expect``."""
        return f"{self.term}:{self.version}:{self.digest}"

    @classmethod
    def of_text(cls, text: str) -> Seen:
        """Return the state that `text` has made. Raises ValueError for any other word."""
        term, version, digest = text.split(":")
        return cls(int(term), int(version), digest)

    def as_json(self) -> dict[str, Any]:
        """Return the keys that a change sends, and that a preflight tells."""
        return {"term": self.term, "configuration": {"version": self.version, "digest": self.digest}}
