"""Turn the verdict into the band at the top of every screen. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms import Kind, State
from coroctl.analysis.alarms.verdict import CRITICAL, code_of, spare_nodes
from coroctl.analysis.margin import some_can_fail
from coroctl.catalogue.alarms.row import Impact
from coroctl.model import Availability, Source, label
from coroctl.words import clock, date, elapsed
from coroctl_widgets import Headline, Tone, Votes

if TYPE_CHECKING:
    from coroctl.analysis.alarms import Alarm, ClusterVerdict
    from coroctl.analysis.history.incidents.values import Incident, Step
    from coroctl.model import NodeId, Snapshot
    from coroctl.tui.view import View

FRESH_S: Final = 5.0
"""Older data are called stale. Links are asked for once a second, and the rest comes as events."""
RECENT_S: Final = 3600.0
"""For so long a failover is mentioned even beside an alarm."""
TAKEOVER_S: Final = 10.0
"""By how much the logs and this node's corolistener may differ about the time of a takeover."""
_TONES: Final = {
    State.SERVING: Tone.GOOD,
    State.QUORATE: Tone.GOOD,
    State.AT_RISK: Tone.WARN,
    State.UNKNOWN: Tone.DIM,
    State.DOWN: Tone.BAD,
    State.NO_QUORUM: Tone.BAD,
}


def headline(view: View | None, place: str = "", key: str = "", *, at_stake: bool = False) -> Headline:
    """Return the band. `place`: the screen, if it is not the overview. `key`: the key that opens the next step.

    `at_stake`: a forecast has found a single failure that something does not survive, whatever the votes allow.
    """
    if view is None:
        return Headline("CONNECTING", who="waiting for corosync ...", place=place)
    snapshot, verdict = view.snapshot, view.verdict
    if not (snapshot.nodes or snapshot.views) and snapshot.availability in (Availability.DOWN, Availability.UNUSABLE):
        what = "run coroctl on a cluster node, or try: coroctl demo --simulated"
        return Headline(
            "NO CLUSTER", who="This host is not part of a cluster", next=what, clock=clock(view.now), place=place
        )
    stale = view.age > FRESH_S
    step, who, since = verdict.next, _sentence(snapshot, verdict, view.now), _since(verdict, view.now)
    took = last_takeover(view, snapshot.master)
    failover = f"failover from {took[0].fields['former']}" if took and not took[1].is_planned else ""
    if failover and step is None and since:
        since = f"{since}, after a {failover}"
    elif failover and verdict.since is not None and view.now - verdict.since < RECENT_S:
        who = f"{who}; {failover} at {date(verdict.since, view.now)}"
    if verdict.state is State.AT_RISK and view.alarms[0].kind is not Kind.MARGIN:
        who += next((f"; {one.text}" for one in view.alarms if one.is_forecast), "")
    spare = None if _TONES[verdict.state] is Tone.BAD else spare_nodes(snapshot, view.alarms)
    if (work := verdict.work) is not None:
        who = "; ".join(filter(None, (work.text, verdict.fact, verdict.trouble)))
        who, since = (who, work.asked) if verdict.can_wait else (verdict.reason, "")
        spare = None if work.switches else spare
    step = None if verdict.can_wait else step
    if verdict.can_wait and work is None:
        since = "this usually ends by itself within seconds"
    return Headline(
        work.word if work else verdict.word,
        _tone(view),
        who,
        since,
        step.text if step else "",
        key if step and step.opens else "",
        votes(snapshot, None if spare and at_stake else spare),
        "" if snapshot.cluster_name == view.label[0] else snapshot.cluster_name,
        f"stale: {elapsed(view.age)} old" if stale else _seen(snapshot),
        clock(view.now),
        stale,
        place,
        *view.label,
        via=_via(snapshot),
    )


def shown_alarm(view: View) -> Alarm | None:
    """Return the alarm that the band shows, so that no list repeats it."""
    return view.alarms[0] if view.alarms else None


def _tone(view: View) -> Tone:
    verdict = view.verdict
    if verdict.state is not State.UNKNOWN and code_of(view.alarms) == CRITICAL:
        return Tone.BAD
    if verdict.work is not None:
        return Tone.WARN if any(one.impact < Impact.MINOR and not one.is_early for one in view.alarms) else Tone.PRESS
    return _TONES[verdict.state]


def _sentence(snapshot: Snapshot, verdict: ClusterVerdict, now: float) -> str:
    """Return who serves, or for how long nobody does, and the worst alarm."""
    fact = verdict.fact
    if _TONES[verdict.state] is not Tone.BAD:
        # Without a master the fact is only that there is quorum, which the verdict and the votes say already.
        return verdict.reason if snapshot.master is not None else verdict.trouble or fact
    if fact and verdict.since is not None:
        fact = f"{fact}, for {elapsed(now - verdict.since)}"
    text = ": ".join(filter(None, (fact, verdict.trouble)))
    return f"{text[:1].upper()}{text[1:]}" if verdict.fact else text


def _since(verdict: ClusterVerdict, now: float) -> str:
    """Return since when somebody serves. It changes once a minute at most, so that nothing ticks."""
    if verdict.since is None:
        return ""
    since = f"since {date(verdict.since, now)}"
    return since if now - verdict.since < 60 else f"for {elapsed(now - verdict.since, exact=False)}, {since}"


def _via(snapshot: Snapshot) -> str:
    """Return the host whose view is shown, if the cluster is read over ssh."""
    main = snapshot.view_of(snapshot.local)
    return f"ssh {main.host if main else ''}".rstrip() if snapshot.views else ""


def last_takeover(view: View, master: NodeId | None) -> tuple[Step, Incident] | None:
    """Return the step by which the master got its role, and its incident, if the logs show that very takeover."""
    story, told = view.history.story, view.snapshot.mastership
    if story is None or master is None or told is None or told.since is None:
        return None
    steps = ((each, one) for one in story.incidents for step in one.steps for each in step.each or (step,))
    last = max((pair for pair in steps if pair[0].code == "took-over"), key=lambda pair: pair[0].at, default=None)
    if last is None or last[0].node != story.past.name(master) or abs(last[0].at - told.since) > TAKEOVER_S:
        return None
    from coroctl.analysis.history.incidents.text import renamed, renamed_step  # not for the first frame

    return renamed_step(last[0], story.past.short), renamed(last[1], story.past.short)


def _seen(snapshot: Snapshot) -> str:
    if views := snapshot.views:
        return f"{sum(view.availability is not None for view in views)} of {len(views)} hosts answer"
    local = snapshot.node(snapshot.local)
    seen = f"seen from {label(local)}" if local else ""
    return seen if snapshot.source is Source.COROSYNC else f"{seen} ({snapshot.source.value})".strip()


def votes(snapshot: Snapshot, spare: int | None) -> Votes | None:
    """Return the votes, with `spare` as the number of nodes that may still fail; None if the votes are unknown."""
    quorum = snapshot.quorum
    if quorum is None:
        return None
    # With auto_tie_breaker, one half of the votes is enough for one of the halves.
    needed = min(quorum.needed, quorum.present) if snapshot.quorate else quorum.needed
    return Votes(quorum.present, needed, quorum.expected, spare, some_can_fail(snapshot) if spare == 0 else None)
