"""Tell which node served when, and how long the cluster address was silent between two nodes. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from coroctl.model import NodeId
from coroctl.sources.history.members import Membership
from coroctl.sources.history.values import Happening, Past, Period, Record, State, lasting
from coroctl.sources.snapshot_diff import Level

NOTICED_S = 0.1
"""A shorter silence is a planned one, which no connection notices."""
SAMPLE_COUNTS_S = 60.0
"""A sample may still tell of the former master for this long."""
STEPS = frozenset(
    {"claimed", "lease", "hand-over", "lease-lost", "given-up", "step", "step-failed", "slave", "suspended"}
)
ON_PURPOSE = frozenset({"", "suspended by an operator", "its daemon is stopping", "corolistener is stopping"})
"""Reasons for a hand-over that are no faults; without one, an operator prefers the other node."""


class Address:
    """Follows the address through the records. The results are in `periods` and `happenings`."""

    def __init__(self, past: Past, rings: Sequence[Membership]) -> None:
        self.periods: list[Period] = []
        self.happenings: list[Happening] = []
        self._past = past
        self._holder: NodeId | None = None
        """The node that has the address."""
        self._since: float | None = None
        """Since when it has, or nobody does; None: that is not known."""
        self._master: NodeId | None = None
        """The last node that became master."""
        self._told = {record.node for record in past.records}
        """The nodes whose records are known; those of a lost node are not."""
        self._steps: list[Record] = []
        """What has happened since then."""
        self._follow(rings)

    def _follow(self, rings: Sequence[Membership]) -> None:
        moments: list[Record | Membership] = [*self._past.records, *rings]
        for one in sorted(moments, key=lambda one: one.at):
            if isinstance(one, Membership):
                if self._holder is not None and self._holder not in one.nodes:
                    self._silenced(one.at)
            else:
                self._take(one)
        if self._holder is not None:
            self._silenced(self._past.until)
        elif self._since is not None:
            self.periods.append(Period(self._since, self._past.until, State.SILENT))

    def _take(self, record: Record) -> None:
        if record.event in STEPS:
            self._steps.append(record)
        step = record.text("step") if record.event == "step" else ""
        if step == "add address":
            self._answers(record.node, record.at, _silence(record))
        elif self._holder is not None and _silences(record, self._holder):
            self._silenced(record.at)
        elif record.event == "sample":
            self._sampled(record)
        elif record.event == "granted":
            self._voted(record)
        elif record.event == "master":
            if self._holder != record.node:  # in a cluster without an address
                self._answers(record.node, record.at, None)
            self._promoted(record)

    def _sampled(self, sample: Record) -> None:
        """Learn who is master where no event tells it: at the beginning, or if the records of a node are missing."""
        if self._since is not None and sample.at - self._since <= SAMPLE_COUNTS_S:
            return
        master = next((node for node in self._past.names if node == sample.number("master")), None)
        if master is not None:
            if master != self._holder:
                self._answers(master, sample.at, None)
            self._master = master
        elif self._holder is not None and "master" not in sample.details and sample.text("quorate") == "yes":
            self._silenced(sample.at)  # its corolistener was killed, and no other node has a majority

    def _voted(self, record: Record) -> None:
        """Learn from the votes of others that a node was master, if its own records are missing."""
        node = record.text("tenure").partition("/")[2]  # a lease is written as TERM/NODE
        self._master = next(
            (one for one in self._past.names if str(one) == node and one not in self._told), self._master
        )

    def _answers(self, node: NodeId, at: float, silent_s: float | None) -> None:
        """The address answers on a node. `silent_s`: how long it had been silent, as that node has measured it."""
        if self._holder is not None:
            self._silenced(at - (silent_s or 0.0))
        if self._since is not None:
            begin = self._since if silent_s is None else at - silent_s
            if at - begin >= NOTICED_S:
                self.periods.append(Period(begin, at, State.SILENT))
        self._holder, self._since = node, at

    def _silenced(self, at: float) -> None:
        assert self._since is not None
        self.periods.append(Period(self._since, max(at, self._since), State.SERVES, self._holder))
        self._holder, self._since = None, at

    def _promoted(self, record: Record) -> None:
        """Tell who took over from whom, unless only a daemon was restarted."""
        node, former = record.node, self._master
        steps, self._steps, self._master = self._steps, [], node
        added = [one for one in steps if one.node == node and one.text("step") == "add address"]
        if node == former and not added:
            return
        handed_over = any(one.event == "hand-over" and one.node == former for one in steps)
        reason = next((one.text("reason") for one in steps if one.node == former and one.text("reason")), "")
        planned = handed_over and reason in ON_PURPOSE
        silent_s = _silence(added[-1]) if added else None
        notes = [reason or "planned"] if handed_over else []
        notes += [] if silent_s is None else [f"silent for {lasting(silent_s)}"]
        name = self._past.name(node)
        if former is None:
            what, notes = f"{name} serves", []
        elif former == node:
            what = f"{name} serves again"
        else:
            what = f"{name} took over from {self._past.name(former)}"
        level = Level.INFO if planned or former is None else Level.WARNING
        text = f"{what}: {', '.join(notes)}" if notes else what
        self.happenings.append(Happening(record.at, level, text, (*steps, record)))


def _silences(record: Record, holder: NodeId) -> bool:
    """Whether the address does not answer on the holder any more. Nobody gets a lease before that is so."""
    if record.node != holder:
        return record.event == "lease"
    return record.event == "lease-lost" or record.text("step") == "disarm"


def _silence(record: Record) -> float | None:
    """Return for how many seconds the address had been silent when this node added it; None if that is not known."""
    silent = record.details.get("silent_ms")
    return silent / 1000 if isinstance(silent, int | float) else None
