"""The observations that can be made about an absent node. The rules of `diagnoses.py` are built from these.

An observation returns the facts that show it, or nothing. A proof says whether such a fact makes the cause known.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.reading.clocks import TICK_S
from coroctl.analysis.history.incidents.reading.facts import Fact
from coroctl.analysis.history.incidents.reading.fencings import RETRY_S

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.analysis.history.incidents.causes.absences import Absence
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.reading.fencings import Fencing

DETECTION_S: Final = 30.0
"""From a fault to the new membership, corosync needs at most this long, unless its log shows longer timeouts."""
SLACK_S: Final = 1.5
"""The error of corrected clocks, and of logs with whole seconds."""
TOGETHER_S: Final = 5.0
FENCED_WITHIN_S: Final = 120.0
SHUTDOWN_S: Final = 300.0
"""A shutdown stops corosync within this time."""
LEAVING_S: Final = 600.0
"""A node that has asked to leave may need this long to stop its resources."""
WATCHDOG_S: Final = 90.0
"""A watchdog resets its node within this time."""
NETWORK_S: Final = 10.0
"""A fault of the network shows in corosync's log within this time."""
STEP_S: Final = 5.0
"""A smaller step of the clock is routine."""
DRIFT: Final = 1e-4
"""A clock that is not synchronised may lose this fraction of the time."""
_EXITS: Final = ("exited", "exit-code")
_UNEXPECTED: Final = ("leave-not-announced", "pcmk-loss-unexpected")

Found = list[Fact]


def pause_s(fact: Fact) -> float:
    """Return for how long corosync or corolistener did not run."""
    return fact.number("seconds") or fact.number("time") / 1000


def has_exited(died: Fact) -> bool:
    """Whether a daemon gave up by itself. The cause is then whatever made it do so."""
    return died.fields.get("code", "exited" if "status" in died.fields else died.fields.get("result")) in _EXITS


def asked_to_leave(facts: Facts, node: str, lost_at: float) -> Found:
    """Return the lines that announced the loss of a node."""
    return facts.find("leaving disconnected", node, lost_at - LEAVING_S, lost_at + 1)


def links_left(facts: Facts, down: Fact) -> bool | None:
    """Return whether another link still led to the node when one went down; None if the log does not say."""
    said = facts.find("best-link no-links", down.node, down.at - SLACK_S, down.at + SLACK_S)
    said = [one for one in said if one.observer == down.observer]
    if any(one.kind == "no-links" for one in said):
        return False
    return True if said and str(said[-1].fields.get("link")) != str(down.fields.get("link")) else None


class Scene:
    """The facts around one absence."""

    def __init__(self, facts: Facts, absence: Absence, fencings: Sequence[Fencing]) -> None:
        self.facts, self.absence, self.node = facts, absence, absence.node
        self.noticed = absence.noticed_at
        self.survivors = absence.own[0].left if absence.own else frozenset()
        if absence.noticed:
            self.survivors = absence.noticed[0].members - absence.noticed[0].left
        self.signs = self._first_signs()
        self.begin = min([absence.since, *(sign.at for sign in self.signs)])
        """The first moment at which something is known to have been wrong."""
        self.restart = facts.first("booted corosync-started", self.node, self.begin, absence.end)
        self._ran_until = min(absence.end + SLACK_S, self.restart.at - TICK_S / 2 if self.restart else inf)
        first = bisect_left(fencings, max(absence.floor, self.begin - FENCED_WITHIN_S), key=attrgetter("end"))
        last = bisect_right(fencings, min(absence.end + SLACK_S, self.noticed + RETRY_S), key=attrgetter("begin"))
        self.fencings = [one for one in fencings[first:last] if not self._was_over(one)]

    def _was_over(self, fencing: Fencing) -> bool:
        """Whether it had failed before this absence, or was for the previous one."""
        is_other = fencing.failures or (fencing.begin <= self.absence.floor and fencing.lines("fenced"))
        return bool(is_other) and fencing.end < self.begin - TOGETHER_S

    def _first_signs(self) -> Found:
        """Return when each of the others lost its last link to the node, or else the token."""
        # The token timeout is shorter than the wait for consensus that follows it.
        waited_s = max((view.waited_s or 0 for view in (*self.absence.noticed[:8], *self.absence.own[:1])), default=0)
        earliest = max(self.absence.floor, self.noticed - max(DETECTION_S, 2 * waited_s))
        changes = self.facts.find("link-down link-up", self.node, earliest, self.noticed)
        # corosync's own line counts, since corolistener records the same change up to seconds later.
        last = {one.observer: one for one in sorted(changes, key=lambda one: not one.recorded)}
        down = [one for one in last.values() if one.kind == "link-down" and not links_left(self.facts, one)]
        if not self.absence.noticed:
            return list({one.node: one for one in self._own_links_down(earliest, self.noticed)}.values())
        if down or self.left_in_order():
            return down
        tokens = self.facts.find("token-lost", self.absence.noticed[0].observer, earliest, self.noticed)
        return tokens[-1:]

    def logged(self, kinds: str, before: float = DETECTION_S, after: float = SLACK_S) -> Found:
        """Return the facts about the node from `before` seconds ahead of the first sign to `after` seconds past it."""
        end = min(self.begin + after, self._ran_until)
        return self.facts.find(kinds, self.node, max(self.absence.floor, self.begin - before), end)

    def killed_for_memory(self) -> Found:
        """The kernel also logs this for a corosync in a container, and then the node's own goes on."""
        killed = [one for one in self.logged("out-of-memory") if one.fields.get("process") == "corosync"]
        return [] if self.lost_others() else killed

    def fenced_late(self) -> Found:
        """It had rejoined while the fencing for its previous absence was still under way."""
        done = [fact for one in self.fencings if one.begin <= self.absence.floor for fact in one.lines("fenced")[:1]]
        return [one for one in done if one.at >= self.begin - TOGETHER_S]

    def watchdog(self) -> Found:
        """Its watchdog expired, and that does not follow from the loss of its corosync or of the network."""
        follows = self.cut_off() or self.lost_others() or self.logged("corosync-died corosync-stopping corosync-gone")
        return [
            one for one in self.logged("watchdog", WATCHDOG_S) if not follows or one.at < follows[0].at - TOGETHER_S
        ]

    def watchdog_unfed(self) -> Found:
        """Its last word on the watchdog is a warning. The line about the reset itself often misses the disk."""
        said = self.logged("watchdog-late watchdog-fed", WATCHDOG_S)
        return said[::-1] if said and said[-1].kind == "watchdog-late" else []

    def without_quorum(self, watchdog: Found) -> Found:
        """The node had lost quorum, through no fault of its own, before these lines about its watchdog."""
        changes = self.logged("quorum-lost quorum-gained", 300) if watchdog else []
        return watchdog if changes and changes[-1].kind == "quorum-lost" else []

    def clock_advanced(self) -> Found:
        steps = self.logged("clock-stepped", WATCHDOG_S)
        return [one for one in steps if one.number("step") >= STEP_S or one.fields.get("jump") == "Forward"]

    def shut_down(self) -> Found:
        """The host shut down before anything else went wrong. The last lines of a shutdown follow corosync's end."""
        stopped = self.logged("corosync-stopping daemon-stopping") or self.left_in_order()
        return self.logged("shutting-down", SHUTDOWN_S, 120 if stopped else SLACK_S)

    def rebooted(self) -> Found:
        said = self.shut_down()
        how = {str(value) for one in said for value in one.fields.values()}
        off = how & {"powering down", "halting", "power off", "halt", "poweroff"}
        return said if how & {"rebooting", "reboot", "kexec"} or (self.booted() and not off) else []

    def began_to_stop(self, kinds: str) -> Found:
        """Its last lines before a boot are the first of a shutdown. syslog is often stopped early."""
        said = self.logged(kinds) if self.booted() and not self.fencings else []
        last = self.facts.last_sign(self.node, self._ran_until) or 0
        said = [one for one in said if "journal" not in one.fields or one.at >= last]  # not a restart of journald
        return [] if said and self.facts.first("manager-started", self.node, said[-1].at, self._ran_until) else said

    def stalled_until_fenced(self) -> Found:
        pauses = self.logged("paused") if self.logged("fenced-alive") else []
        return [one._replace(fields={"seconds": pause_s(one)}) for one in pauses]

    def shut_down_by(self, kind: str) -> Found:
        return self.logged(kind, SHUTDOWN_S) if self.shut_down() else []

    def left_in_order(self) -> Found:
        """The others received its leave message. Only corosync's log shows that."""
        views = [view for view in self.absence.noticed[:8] if view.unannounced is not None]
        said = views and not any(self.node in (view.unannounced or ()) for view in views)
        # An excerpt may lack the line about the leave message. A lost token shows that there was none.
        if said and views[0].waited_s is None:
            return [views[0].fact("left", self.node)]
        asked = [one for one in asked_to_leave(self.facts, self.node, self.noticed) if one.at >= self.absence.floor]
        return asked[-1:] if self.absence.noticed and not views else []

    def only_left(self) -> Found:
        """Another program says that it has left, and nothing shows that this was a failure."""
        said = self.facts.find("node-lost", self.node, self.noticed, self.noticed + TOGETHER_S)
        unclean = self.facts.first("unclean", self.node, self.noticed - DETECTION_S, self.noticed + DETECTION_S)
        failed = self.signs or self.fencings or unclean or any(one.code in _UNEXPECTED for one in said)
        return [view.fact("left", self.node) for view in self.absence.noticed[:1] if view.is_relayed and not failed]

    def left_at_once(self) -> Found:
        return self.left_in_order() if self.noticed - self.absence.floor < SLACK_S else []

    def paused(self, kind: str) -> Found:
        """A pause began before the first sign, and ended after it."""
        pause = self.facts.first(kind, self.node, self.begin - SLACK_S, self._ran_until)
        if pause is None or pause.at - pause_s(pause) > self.begin + SLACK_S:
            return []
        return [pause._replace(fields={"seconds": pause_s(pause)})]

    def was_only_paused(self, pause: Fact) -> bool:
        """The pause accounts for the whole absence: the node came back or was reset soon afterwards."""
        over = min(self.absence.end, self.restart.at if self.restart else inf)
        fenced = self.facts.first("fenced", self.node, self.begin, self.absence.end)
        return bool(fenced) or over - pause.at < DETECTION_S

    def stood_still(self) -> Found:
        """It rejoined without a restart, and its clock had fallen behind by about the time that it was silent."""
        before, after = (self.facts.last_ring(self.node, at) for at in (self.begin, self.absence.end + SLACK_S))
        if before is None or after is None or self.restart:
            return []
        lost_s, away_s = before.offset - after.offset, self.absence.end - self.begin
        least_s = max(SLACK_S, self.noticed - self.begin) + DRIFT * (after.at - before.at)
        if not max(least_s, away_s - DETECTION_S) < lost_s < away_s + TOGETHER_S:
            return []
        at = min(self.begin + lost_s, self.absence.end)
        return [Fact(at, "stood-still", self.node, self.node, {"seconds": lost_s}, (after,))]

    def lost_links(self) -> Found:
        """The node logged that its links to the survivors went down."""
        begin = max(self.absence.floor, self.begin - TOGETHER_S)
        return self._own_links_down(begin, min(self.noticed + SLACK_S, self._ran_until))

    def _own_links_down(self, begin: float, end: float) -> Found:
        found = (one for one in self.facts.find("link-down", None, begin, end) if not links_left(self.facts, one))
        return [one for one in found if one.observer == self.node and one.node in self.survivors]

    def lost_others(self, within_s: float = SLACK_S) -> Found:
        """The node kept running, and lost the others when they lost it."""
        views = [view for view in self.absence.own[:8] if view.at <= min(self.noticed + within_s, self._ran_until)]
        mutual = [view for view in views if view.left & self.survivors or not self.absence.noticed]
        return [view.fact("cut-off", self.node, others=sorted(view.left)) for view in mutual[:1]]

    def cut_off(self) -> Found:
        return (self.lost_others() or self.lost_links()) if self.absence.noticed else []

    def lost_all_links(self) -> bool:
        """Its own log shows that it could not reach any of the survivors, who still reached each other."""
        reached = self.survivors - {one.node for one in self.lost_links() if not one.recorded}
        with_others = any(len(view.left) > 1 for view in self.absence.noticed[:1]) and not self.absence.own
        return len(self.survivors) > 1 and not reached and not with_others

    def interface_down(self) -> Found:
        """Its interface went down or, if it has only one peer, that node's. A fence race may hit the healthy one."""
        may_have_run = self.cut_off() or self.fencings or not self.restart
        nodes = [self.node, *(self.survivors if len(self.survivors) == 1 and may_have_run else ())]
        period = max(self.absence.floor, self.begin - NETWORK_S), min(self.begin + SLACK_S, self._ran_until)
        kinds = "interface-down uplink-down" if self.cut_off() or self.lost_others() else "interface-down"
        down = [one for node in nodes for one in self.facts.find(kinds, node, *period)]
        return [one for one in down if not self.facts.first("interface-up", one.node, one.at, self.begin - SLACK_S)]

    def is_cluster_interface(self, down: Fact) -> bool:
        """The interface is corosync's: corosync says so, or the node rejoined as soon as it had its carrier again."""
        end = self.absence.end
        ups = [] if self.restart else self.facts.find("interface-up", self.node, end - DETECTION_S, end + SLACK_S)
        back = {one.fields.get("interface") for one in ups}
        return down.code == "own-interface-down" or down.fields.get("interface") in back

    def interfaces_down(self, nodes: int) -> Found:
        down = self.facts.find("interface-down", None, self.begin - NETWORK_S, self.begin + SLACK_S)
        return down if self.interface_down() and len({one.node for one in down}) >= nodes else []

    def partition(self) -> Found:
        """The logs of several sides show that they ran, and it is not just one node that was cut off."""
        sides = self.absence.sides
        own = next((side for side in sides if self.node in side), None)
        views = self.absence.own or self.absence.noticed
        if own is None or not views or len(sides) < 2:
            return []
        if len(own) == 1 < max(map(len, sides)) and not self.absence.undecided:
            return []
        return [views[0].fact("split", self.node, sides=[sorted(side) for side in sides])]

    def lost_only_some(self) -> Found:
        """Its links to some survivors went down, and a log shows that those to others did not."""
        if not self.signs and self.left_in_order():
            return []  # Its links go down because it has left, and each survivor notices that at another time.
        about = self.facts.find("link-down", self.node, self.begin - TOGETHER_S, self.noticed + SLACK_S)
        down = [one for one in (*about, *self.lost_links()) if not one.recorded]
        peers = {one.node if one.observer == self.node else one.observer for one in down}
        witnesses = {view.observer for view in self.absence.noticed[:32] if view.unannounced is not None} - peers
        if any(view.unannounced is not None for view in self.absence.own[:1]):
            witnesses = {*self.survivors} - peers
        elif self.node in self.facts.readable:
            return []
        if not peers or not witnesses:
            return []
        return [down[0].with_fields(peers=sorted(peers)), *down[1:]]

    def lost_packets(self) -> Found:
        found = self.facts.find("retransmits", None, max(self.absence.floor, self.begin - NETWORK_S), self.begin)
        return found if len(found) > 1 else []

    def ran_on(self) -> Found:
        """The node kept logging after it was lost, but not that it had lost the others."""
        end = min(self._ran_until, self.noticed + 3600, self.absence.end - SLACK_S)
        last = self.facts.last_sign(self.node, end) if self.absence.noticed else None
        if last is None or last <= self.noticed + SLACK_S or self.log_begins_later():
            return []
        return [Fact(last, "ran-on", self.node, self.node, {})]

    def log_begins_later(self) -> bool:
        return self.facts.last_sign(self.node, self.noticed + SLACK_S) is None

    def log_begins_with_boot(self) -> Found:
        """Only the boot after the failure is there, as in the output of `journalctl -b`."""
        boots = self.facts.find("kernel-started", self.node, self.begin, self.absence.end)
        return [boot._replace(kind="booted") for boot in boots[:1] if self.log_begins_later()]

    def booted(self) -> Found:
        return self.facts.find("booted", self.node, self.begin, self.absence.end)[:1]

    def lost_with_others(self) -> Found:
        """Several nodes left in one change, and none of them has a log."""
        views = [view for view in self.absence.noticed[:1] if len(view.left) > 1]
        return [view.fact("left", self.node) for view in views if not view.left & self.facts.readable]
