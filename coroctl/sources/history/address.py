"""Work out which node was master when, and how long the virtual IP was down in between. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from coroctl.catalogue.events import reason_of
from coroctl.model import NodeId
from coroctl.sources.history.members import Membership
from coroctl.sources.history.values import Happening, Past, Period, PeriodState, Record

NOTICED_S = 0.1
"""A shorter silence is a planned one, which no connection notices."""
SAMPLE_COUNTS_S = 60.0
"""A sample may still name the former master for this long."""
STEPS = frozenset(
    {"claimed", "lease", "hand-over", "lease-lost", "given-up", "step", "step-failed", "slave", "suspended"}
)
ON_PURPOSE = frozenset({"suspended", "stopping"})
"""The causes of a planned switchover. A hand-over without any reason is planned, too: another node is preferred."""
ADD, BLOCK = "add address", "disarm"
"""The stored names of the steps after which the virtual IP answers, and no longer does."""


class Address:
    """Follows the virtual IP through the records. The results are in `periods` and `happenings`."""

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
        self._recorded = {record.node for record in past.records}
        """The nodes whose records are known; those of an offline node are not."""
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
            self.periods.append(Period(self._since, self._past.until, PeriodState.SILENT))

    def _take(self, record: Record) -> None:
        if record.event in STEPS:
            self._steps.append(record)
        step = record.text("step") if record.event == "step" else ""
        if step == ADD:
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
        """Learn who is master where no event says so: at the start, or if the records of a node are missing."""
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
            (one for one in self._past.names if str(one) == node and one not in self._recorded), self._master
        )

    def _answers(self, node: NodeId, at: float, silent_s: float | None) -> None:
        """The address answers on a node. `silent_s`: how long it had been silent, as that node has measured it."""
        if self._holder is not None:
            self._silenced(at - (silent_s or 0.0))
        if self._since is not None:
            begin = self._since if silent_s is None else at - silent_s
            if at - begin >= NOTICED_S:
                self.periods.append(Period(begin, at, PeriodState.SILENT))
        self._holder, self._since = node, at

    def _silenced(self, at: float) -> None:
        assert self._since is not None
        self.periods.append(Period(self._since, max(at, self._since), PeriodState.SERVES, self._holder))
        self._holder, self._since = None, at

    def _promoted(self, record: Record) -> None:
        """Add the failover or switchover, unless only a daemon was restarted."""
        node, former = record.node, self._master
        steps, self._steps, self._master = self._steps, [], node
        added = [one for one in steps if one.node == node and one.text("step") == ADD]
        if node == former and not added:
            return
        handed_over = any(one.event == "hand-over" and one.node == former for one in steps)
        said = (one for one in steps if handed_over and one.node == former and one.text("reason"))
        why = next((one.details for one in said), {})
        planned = handed_over and (not why or str(why.get("cause")) in ON_PURPOSE)
        if former is None:
            code = "first-master"
        elif former == node:
            code = "master-again/planned" if planned else "master-again"
        else:
            code = "switchover" if planned else "failover"
        fields = {"former": former, "reason": reason_of(why), "silent_s": _silence(added[-1]) if added else None}
        self.happenings.append(self._past.derived(record.at, code, (*steps, record), node=node, **fields))


def _silences(record: Record, holder: NodeId) -> bool:
    """Whether the address does not answer on the holder any more. Nobody gets a lease before that is so."""
    if record.node != holder:
        return record.event == "lease"
    return record.event == "lease-lost" or record.text("step") == BLOCK


def _silence(record: Record) -> float | None:
    """Return for how many seconds the address had been silent when this node added it; None if that is not known."""
    silent = record.details.get("silent_ms")
    return silent / 1000 if isinstance(silent, int | float) else None
