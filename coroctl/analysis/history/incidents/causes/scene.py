"""The observations that can be made about an absent node. The rules of `diagnoses.py` are built from these.

Each one returns the facts that show it, or nothing. None of them concludes anything from a log that is missing.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.reading.facts import Fact

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.causes.absences import Absence
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.reading.views import View

DETECTION_S: Final = 30.0
"""From a fault to the new membership, corosync needs at most this long, unless its log shows longer timeouts."""
SLACK_S: Final = 1.5
"""The error of corrected clocks, and of logs with whole seconds."""
TOGETHER_S: Final = 5.0
STEP_S: Final = 5.0
"""A smaller step of the clock is routine."""
QUIET_S: Final = 3900.0
"""Even an idle host logs something every hour. After a longer silence, the log is probably an excerpt."""

Found = list[Fact]


def pause_s(fact: Fact) -> float:
    """Return for how long corosync or corolistener did not run."""
    return fact.number("seconds") or fact.number("time") / 1000


def _is_by_hand(fact: Fact) -> bool:
    return str(fact.fields.get("client")).startswith("stonith_admin")


class Scene:
    """The facts around one absence."""

    def __init__(self, facts: Facts, absence: Absence) -> None:
        self.facts, self.absence, self.node = facts, absence, absence.node
        self.noticed = absence.noticed[0].at if absence.noticed else absence.since
        self.survivors = absence.own[0].left if absence.own else frozenset()
        if absence.noticed:
            self.survivors = absence.noticed[0].members - absence.noticed[0].left
        self.signs = self._first_signs()
        self.begin = min([absence.since, *(sign.at for sign in self.signs)])
        """The first moment at which something is known to have been wrong."""
        self.restart = facts.first("booted corosync-started", self.node, self.begin, absence.end)
        self._ran_until = min(absence.end + SLACK_S, self.restart.at - 0.01 if self.restart else inf)

    def _first_signs(self) -> Found:
        """Return when each of the others lost its last link to the node, or else the token."""
        # The token timeout is shorter than the wait for consensus that follows it.
        waited_s = max((view.waited_s or 0 for view in (*self.absence.noticed[:8], *self.absence.own[:1])), default=0)
        earliest = max(self.absence.floor, self.noticed - max(DETECTION_S, 2 * waited_s))
        last = {one.observer: one for one in self.facts.find("link-down link-up", self.node, earliest, self.noticed)}
        down = [one for one in last.values() if one.kind == "link-down"]
        if not self.absence.noticed:
            own = (
                one for one in self.facts.find("link-down", None, earliest, self.noticed) if one.observer == self.node
            )
            return list({one.node: one for one in own if one.node in self.survivors}.values())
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

    def fenced_first(self) -> Found:
        """Fencing was asked for while the node was still well, and did not fail."""
        asked = [one for one in self.logged("fence-asked", 120, 0) if not one.recorded and one.at < self.noticed - 0.5]
        # Proxmox VE resets no other node: it only waits for that node's watchdog.
        asked = [one for one in asked if one.clues[0].code != "pve-ha-node-state"]
        failed = asked and self.facts.first("fence-failed", self.node, asked[-1].at, self.begin)
        return [] if failed else asked

    def fenced_through_disk(self) -> Found:
        """sbd found a request on its disk, and no other log shows what came before."""
        asked = [] if self.absence.noticed else self.logged("fence-asked")
        return [one for one in asked if one.clues[0].code.startswith("sbd-")]

    def fenced_late(self) -> Found:
        """It had rejoined while the fencing for its previous absence was still under way."""
        asked = self.facts.find("fence-asked", self.node, self.begin - 300, self.absence.floor)
        done = asked and self.facts.first("fenced fence-failed booted", self.node, asked[-1].at, self.absence.end)
        return [asked[-1], done] if done and done.kind == "fenced" and done.at >= self.begin - TOGETHER_S else []

    def fenced_by_hand(self) -> Found:
        return [one for one in self.fenced_first() if _is_by_hand(one)]

    def fenced_by_hand_meanwhile(self) -> Found:
        """The result of such a request is logged on every node, but only after the node has left."""
        done = self.facts.find("fenced", self.node, self.begin, self.noticed + TOGETHER_S)
        return [one for one in done if _is_by_hand(one)]

    def fenced_for_resource(self) -> Found:
        return self.failed_stop() if self.fenced_first() else []

    def failed_stop(self) -> Found:
        return [one for one in self.logged("resource-failed", 120, 0) if one.fields.get("action") == "stop"]

    def was_not_fenced(self) -> bool:
        """Whether there are logs that would show a fencing, and they show none."""
        complete = self.facts.names and self.facts.readable >= {*self.facts.names.values()}
        # A log that was filtered so that it lacks corosync's start would lack its stop, too.
        witnessed = self.absence.noticed or (
            complete and self.facts.first("corosync-started daemon-started", self.node, -inf)
        )
        return bool(witnessed) and not self.facts.first("fence-asked fenced", self.node, self.begin, self.absence.end)

    def watchdog(self) -> Found:
        """Its watchdog expired, and that does not follow from the loss of its corosync or of the network."""
        follows = self.cut_off() or self.lost_others() or self.logged("corosync-died corosync-stopping corosync-gone")
        return [one for one in self.logged("watchdog", 90) if not follows or one.at < follows[0].at - TOGETHER_S]

    def watchdog_unfed(self) -> Found:
        """Its last word on the watchdog is a warning. The line about the reset itself often misses the disk."""
        said = self.logged("watchdog-late watchdog-fed", 90)
        return said[::-1] if said and said[-1].kind == "watchdog-late" else []

    def without_quorum(self, watchdog: Found) -> Found:
        """The node had lost quorum, through no fault of its own, before these lines about its watchdog."""
        changes = self.logged("quorum-lost quorum-gained", 300) if watchdog else []
        return watchdog if changes and changes[-1].kind == "quorum-lost" else []

    def clock_advanced(self) -> Found:
        steps = self.logged("clock-stepped", 90)
        return [one for one in steps if one.number("step") >= STEP_S or one.fields.get("jump") == "Forward"]

    def shut_down(self) -> Found:
        """The host shut down before anything else went wrong. The last lines of a shutdown follow corosync's end."""
        stopped = self.logged("corosync-stopping daemon-stopping") or self.left_in_order()
        return self.logged("shutting-down", 300, 120 if stopped else SLACK_S)

    def rebooted(self) -> Found:
        said = self.shut_down()
        how = {str(value) for one in said for value in one.fields.values()}
        off = how & {"powering down", "halting", "power off", "halt", "poweroff"}
        return said if how & {"rebooting", "reboot", "kexec"} or (self.booted() and not off) else []

    def shut_down_by(self, kind: str) -> Found:
        return self.logged(kind, 300) if self.shut_down() else []

    def left_in_order(self) -> Found:
        """The others received its leave message. Only corosync's log shows that."""
        views = [view for view in self.absence.noticed[:8] if view.unannounced is not None]
        said = views and not any(self.node in (view.unannounced or ()) for view in views)
        # An excerpt may lack the line about the leave message. A lost token shows that there was none.
        return [self._fact("left", views[0])] if said and views[0].waited_s is None else []

    def left_at_once(self) -> Found:
        return self.left_in_order() if self.noticed - self.absence.floor < SLACK_S else []

    def paused(self, kind: str) -> Found:
        """A pause began before the first sign, and ended after it."""
        pause = self.facts.first(kind, self.node, self.begin - SLACK_S, self._ran_until)
        if pause is None or pause.at - pause_s(pause) > self.begin + SLACK_S:
            return []
        return [pause._replace(fields={"seconds": pause_s(pause)})]

    def paused_only(self) -> Found:
        """The pause accounts for the whole absence: the node came back or was reset soon afterwards."""
        over = min(self.absence.end, self.restart.at if self.restart else inf)
        fenced = self.facts.first("fenced", self.node, self.begin, self.absence.end)
        return [one for one in self.paused("paused") if fenced or over - one.at < DETECTION_S]

    def lost_links(self) -> Found:
        """The node logged that its links to the survivors went down."""
        begin = max(self.absence.floor, self.begin - TOGETHER_S)
        found = self.facts.find("link-down", None, begin, min(self.noticed + SLACK_S, self._ran_until))
        return [one for one in found if one.observer == self.node and one.node in self.survivors]

    def lost_others(self, within_s: float = SLACK_S) -> Found:
        """The node kept running, and lost the others when they lost it."""
        views = [view for view in self.absence.own[:8] if view.at <= min(self.noticed + within_s, self._ran_until)]
        mutual = [view for view in views if view.left & self.survivors or not self.absence.noticed]
        return [self._fact("cut-off", view, others=sorted(view.left)) for view in mutual[:1]]

    def cut_off(self) -> Found:
        return (self.lost_others() or self.lost_links()) if self.absence.noticed else []

    def lost_all_links(self) -> Found:
        """Its own log shows that it could not reach any of the survivors."""
        reached = self.survivors - {one.node for one in self.lost_links() if not one.recorded}
        return [] if reached else self.cut_off()

    def interface_down(self) -> Found:
        down = self.logged("interface-down uplink-down", 10) if self.cut_off() or self.lost_others() else []
        return [one for one in down if not self.facts.first("interface-up", self.node, one.at, self.begin - SLACK_S)]

    def own_interface_down(self) -> Found:
        """The interface is corosync's: corosync says so, or the node rejoined as soon as it had its carrier again."""
        down, end = self.interface_down(), self.absence.end
        ups = [] if self.restart else self.facts.find("interface-up", self.node, end - DETECTION_S, end + SLACK_S)
        back = {one.fields.get("interface") for one in ups}
        return [one for one in down if one.clues[0].code == "own-interface-down" or one.fields.get("interface") in back]

    def interfaces_down(self, nodes: int) -> Found:
        down = self.facts.find("interface-down", None, self.begin - 10, self.begin + SLACK_S)
        return down if self.interface_down() and len({one.node for one in down}) >= nodes else []

    def partition(self) -> Found:
        """The logs of several sides show that they ran, and it is not just one node that was cut off."""
        sides = self.absence.sides
        own = next((side for side in sides if self.node in side), None)
        views = self.absence.own or self.absence.noticed
        if own is None or not views or len(sides) < 2 or not (self.absence.undecided or len(own) > 1):
            return []
        return [self._fact("split", views[0], sides=[sorted(side) for side in sides])]

    def lost_only_some(self) -> Found:
        """Its links to some survivors went down, and a log shows that those to others did not."""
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
        return [down[0]._replace(fields={**down[0].fields, "peers": sorted(peers)}), *down[1:]]

    def lost_packets(self) -> Found:
        found = self.facts.find("retransmits", None, max(self.absence.floor, self.begin - 10), self.begin)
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
        boot = self.facts.first("booted", self.node, self.begin, self.absence.end)
        return [boot] if boot else []

    def log_ends(self) -> Found:
        """The journal has the boot before and the boot after, and the first one ends by the time of the failure."""
        return [boot for boot in self.booted() if -QUIET_S < boot.number("ended") - self.begin <= SLACK_S]

    def log_is_silent(self) -> Found:
        """There is a log of the node, and it has nothing after the failure."""
        last = self.facts.last_sign(self.node, inf)
        silent = last is not None and -QUIET_S < last - self.begin <= SLACK_S
        silent = silent and self.node not in self.facts.evidence.missing
        return [Fact(last, "log-ends", self.node, self.node, {})] if silent and last is not None else []

    def restarted(self) -> Found:
        return [self.restart] if self.restart else []

    def lost_with_others(self) -> Found:
        """Several nodes left in one change, and none of them has a log."""
        views = [view for view in self.absence.noticed[:1] if len(view.left) > 1]
        return [self._fact("left", view) for view in views if not view.left & self.facts.readable]

    def _fact(self, kind: str, view: View, **fields: object) -> Fact:
        return Fact(view.at, kind, self.node, view.observer, fields, tuple(view.clues))
