"""Decides when a change of the verdict or the master is worth a message. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.alarms import Alarm, folded, judge
from coroctl.analysis.alarms.verdict import CRITICAL, ClusterVerdict, code_of
from coroctl.analysis.alarms.vms import NOT_RUNNING
from coroctl.model import named

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.model import NodeId, Snapshot

STEADY_LOOKS = 5
"""A situation is reported once it has lasted this long, so that the stages of a failover make one message."""
RESTLESS_LOOKS = 15
"""A cluster that never settles is reported when this many looks have differed from the last message."""


class _Situation(NamedTuple):
    word: str
    master: NodeId | None
    is_critical: bool
    """A standing warning must not hide a critical alarm, although both can be AT RISK."""
    is_all_clear: bool
    """The last message must not be one about work or a warning that is long over."""
    vms: frozenset[str]
    """The codes of the alarms about VMs that are not running, which another fault must not hide."""


class Message(NamedTuple):
    verdict: ClusterVerdict
    change: str
    """From which node to which the master role has moved since a message last named a master; empty if it has not."""

    def __str__(self) -> str:
        return "; ".join(filter(None, (str(self.verdict), self.change)))


class Verdicts:
    """The first situation is reported, too: the cluster may have failed while nobody was watching."""

    def __init__(self) -> None:
        self._reported: _Situation | None = None
        self._last: _Situation | None = None
        self._steady_looks = 0
        self._differing_looks = 0
        self._reported_master: NodeId | None = None

    def take(self, snapshot: Snapshot, alarms: Sequence[Alarm]) -> Message | None:
        """Return a message if one is due. Each call is one look."""
        verdict = judge(snapshot, folded(alarms))
        is_all_clear = verdict.work is None and not alarms
        vms = frozenset(alarm.code for alarm in alarms if alarm.code in NOT_RUNNING)
        situation = _Situation(verdict.word, snapshot.master, code_of(alarms) == CRITICAL, is_all_clear, vms)
        self._steady_looks = self._steady_looks + 1 if situation == self._last else 1
        self._last = situation
        is_steady = self._steady_looks >= STEADY_LOOKS
        if is_steady and situation._replace(is_critical=True) == self._reported:
            self._reported = situation  # No news: a lost node is critical only until corosync has noticed it.
        if self._reported in (situation, situation._replace(is_all_clear=True)):
            if is_steady:
                self._differing_looks = 0
            return None
        self._differing_looks += 1
        if not is_steady and self._differing_looks < RESTLESS_LOOKS:
            return None
        self._reported = situation
        self._differing_looks = 0
        return Message(verdict, self._change_of_master(snapshot))

    def _change_of_master(self, snapshot: Snapshot) -> str:
        """Word the change, and remember the master, also across messages about an outage."""
        if snapshot.master is None:
            return ""
        former = self._reported_master
        self._reported_master = snapshot.master
        if former is None or former == snapshot.master:
            return ""
        return f"the master changed from {named(snapshot, former)} to {named(snapshot, snapshot.master)}"
