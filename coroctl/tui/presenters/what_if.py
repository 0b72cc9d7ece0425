"""Turn forecasts into what the screen "What if" shows. Pure.

The sentences are those of ``coroctl what-if`` and ``coroctl ok-to-stop``.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final, TypeAlias

from coroctl.analysis.alarms.link_states import link_states
from coroctl.analysis.alarms.verdict import spare_nodes
from coroctl.analysis.forecast import ok_to_stop, text
from coroctl.analysis.forecast.values import Forecast, Outcome, Question
from coroctl.analysis.standing import shown_role
from coroctl.model import NodeStatus, Role, label
from coroctl.tui.presenters import band, overview
from coroctl.words import plural
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone, Votes, neutral
from coroctl_widgets.text import crop

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from coroctl.errors import CoroctlError
    from coroctl.model import Node, Snapshot
    from coroctl.tui.view import View

Answer: TypeAlias = "Forecast | CoroctlError | None"
"""A forecast, the reason why there is none, or None while it is being computed."""
Answers: TypeAlias = "Mapping[Question, Forecast | CoroctlError]"

COMPUTING: Final = "computing ..."
LINK: Final = "link "
"""The key of a link's row is this and its number; that of a node's row is its ID."""
BAR: Final = 11
NAME_CELLS: Final = 20
BOTH_STATES: Final = 58
"""The width that the table needs to show each node now and afterwards."""
_WORDS: Final = {
    Outcome.UNAFFECTED: Cell("safe", Tone.GOOD),
    Outcome.RECOVERS: Cell("recovers", Tone.GOOD),
    Outcome.UNKNOWN: Cell("unknown", Tone.DIM),
    Outcome.DEGRADED: Cell("DEGRADED", Tone.WARN),
    Outcome.DOWN: Cell("DOWN", Tone.BAD),
}
_VERDICTS: Final = {
    ok_to_stop.Verdict.YES: Cell("yes", Tone.GOOD),
    ok_to_stop.Verdict.NO: Cell("NO", Tone.BAD),
    ok_to_stop.Verdict.UNKNOWN: Cell("unknown", Tone.WARN),
}
_NONE: Final = Cell("")


def online(snapshot: Snapshot) -> list[Node]:
    """Return the nodes that can still fail."""
    return [node for node in snapshot.nodes if node.status is NodeStatus.JOINED]


def links(snapshot: Snapshot) -> list[int]:
    """Return the numbers of the cluster's links."""
    return sorted({number for node in snapshot.nodes for number, address in enumerate(node.addresses) if address})


def _name_width(snapshot: Snapshot, least: int) -> int:
    return min(max([least, *(len(label(node)) for node in snapshot.nodes)]), 40)


def outcome(answer: Answer) -> Cell:
    """Return the forecast in one word."""
    if isinstance(answer, Forecast):
        return _WORDS[answer.outcome]
    return _NONE if answer is None else _WORDS[Outcome.UNKNOWN]


def _missing(answer: CoroctlError | None) -> str:
    return COMPUTING if answer is None else f"no forecast: {answer}"


def panel_columns(snapshot: Snapshot, shown: Sequence[Row]) -> tuple[Column, ...]:
    names = _name_width(snapshot, 10)
    return (
        Column("name", "", min(names, 16), Align.NAME, grow=1, most=names),
        Column("outcome", "", max([8, *(len(row.cells[1].text) for row in shown)])),
        Column("headline", "", 20, grow=4),
    )


def is_at_stake(answers: Sequence[Answer], *, before: bool) -> bool:
    """Return whether something would stay down after one of these failures; `before` while that is being computed."""
    outcomes = {one.outcome for one in answers if isinstance(one, Forecast)}
    return bool(outcomes & {Outcome.DEGRADED, Outcome.DOWN}) or (before and None in answers)


def in_brief(answer: Answer, snapshot: Snapshot) -> tuple[Cell, Cell]:
    """Return what a failure would do, as a word and a sentence."""
    if not isinstance(answer, Forecast):
        return outcome(answer), Cell(_missing(answer), Tone.DIM)
    is_unknown_for_a_reason = answer.outcome is Outcome.UNKNOWN and bool(answer.unknowns)
    if is_unknown_for_a_reason:  # The headline would add "cannot tell" to the word "unknown".
        return outcome(answer), Cell(text.sentence(answer.unknowns[0], snapshot))
    return outcome(answer), Cell(text.headline(answer, snapshot))


def stop_in_brief(
    forecast: Answer, snapshot: Snapshot, *, in_full: bool = False, find_key: Callable[[], str] = lambda: ""
) -> tuple[Cell, Cell]:
    """Return the answer of ``ok-to-stop``, as a word and a sentence. `in_full`: with all effects or obstacles.

    If only a maintenance is lacking, nothing is wrong, and the answer names that with the key from `find_key`.
    """
    if not isinstance(forecast, Forecast):
        return in_brief(forecast, snapshot)
    answer = ok_to_stop.answer(snapshot, forecast)
    notes = answer.interruptions if answer.verdict is ok_to_stop.Verdict.YES else answer.reasons
    if answer.verdict is ok_to_stop.Verdict.NO and any(step.code == "do-maintenance" for step in answer.advice):
        key = find_key()
        word = f"after Maintenance ({key})" if key else "after Maintenance"
        return Cell(word), Cell(f"without it, {ok_to_stop.summary(answer, snapshot)}")
    more = (
        ok_to_stop.text(one, snapshot) for one in notes if in_full and one.code not in ("no-reserve", "minority-view")
    )
    return _VERDICTS[answer.verdict], Cell("; ".join(dict.fromkeys((ok_to_stop.summary(answer, snapshot), *more))))


def columns(snapshot: Snapshot, *, labels: bool = True) -> tuple[Column, ...]:
    """Return the columns of the failures, and of the totals below them."""
    names = _name_width(snapshot, 8) + len("[x] ")
    found = (
        Column("name", "Fails", min(names, 14), Align.NAME, grow=4, most=names),
        Column("now", "Now", 26, grow=1, most=38),
        Column("after", "Afterwards", 26, grow=2),
    )
    return found if labels else tuple(one._replace(label="") for one in found)


def rows(snapshot: Snapshot, question: Question, answer: Answer) -> list[Row]:
    """Return a row for each node and each link, with its state now and afterwards."""
    forecast = answer if isinstance(answer, Forecast) else None
    found = []
    for node in snapshot.nodes:
        box = "[x]" if node.nodeid in question.lost else "[ ]" if node.status is NodeStatus.JOINED else "   "
        after = Cell("○ offline", Tone.BAD) if node.nodeid in question.lost else _after(snapshot, node, forecast)
        found.append(Row(str(node.nodeid), (Cell(f"{box} {label(node)}"), _now(snapshot, node), after)))
    for number in links(snapshot):
        is_ticked, now = number == question.link, _link(snapshot, number)
        after = Cell("○ down on all nodes", Tone.BAD) if is_ticked else _NONE
        found.append(Row(f"{LINK}{number}", (Cell(f"[{'x' if is_ticked else ' '}] link {number}"), now, after)))
    return found


def fit_table(columns: tuple[Column, ...], rows: list[Row], width: int) -> tuple[tuple[Column, ...], list[Row]]:
    """Leave out the column Now if there is room for only one of the two states."""
    if width >= BOTH_STATES:
        return columns, rows
    return columns[::2], [row._replace(cells=row.cells[::2]) for row in rows]


def _now(snapshot: Snapshot, node: Node) -> Cell:
    return _with_role(overview.node_state(snapshot, node), overview.node_role(snapshot, node).text)


def _with_role(state: Cell, role: str) -> Cell:
    return Cell(f"{state.text:11} {'' if role in ('-', 'online') else role}", state.tone)


def _after(snapshot: Snapshot, node: Node, forecast: Forecast | None) -> Cell:
    if forecast is None or forecast.votes is None:
        return _NONE
    if node.status is not NodeStatus.JOINED:
        return _now(snapshot, node)
    if node.nodeid not in forecast.votes.members or not forecast.votes.quorate:
        return Cell("‖ no quorum", Tone.BAD)
    state, role = overview.node_state(snapshot, node), overview.node_role(snapshot, node).text
    if node.witness:
        return _with_role(state, role)
    if forecast.service is not None and shown_role(snapshot, node) in (Role.MASTER, Role.SLAVE):
        role = overview.ROLES[Role.MASTER if node.nodeid == forecast.service.after else Role.SLAVE].text
    elif snapshot.is_for_corolistener and shown_role(snapshot, node) is not Role.SUSPENDED:
        role = "?"
    return _with_role(state, role)


def _link(snapshot: Snapshot, number: int) -> Cell:
    states = [link.up for link in link_states(snapshot).links if link.number == number and link.expected]
    if False in states:
        return Cell(f"○ {plural(states.count(False), 'pair')} down", Tone.WARN)
    if not any(states):
        return Cell("? unknown", Tone.DIM)
    return Cell("● up") if all(states) else Cell("? up from here", Tone.DIM)


def totals(view: View, answer: Answer) -> list[Row]:
    """Return the votes, and whether the next failure is safe, now and afterwards."""
    forecast = answer if isinstance(answer, Forecast) else None
    left = forecast.votes if forecast else None
    # With auto_tie_breaker, one half of the votes may be enough.
    after = left and Votes(left.present, min(left.needed, left.present) if left.quorate else left.needed, left.expected)
    spare = spare_nodes(view.snapshot, view.alarms)
    if forecast is not None and is_at_stake([forecast], before=False) and forecast.question.link is None:
        spare = 0 if len(forecast.question.lost) == 1 else spare  # the forecast knows more than the count of votes
    now = _NONE if not view.snapshot.quorate else _safety(None if spare is None else spare > 0)
    if forecast is None or forecast.outcome is Outcome.DOWN:
        then = _NONE
    else:
        then = _safety(None if forecast.next_failure is None else not forecast.next_failure.fatal)
    return [
        Row("votes", (Cell("votes", Tone.DIM), _votes(band.votes(view.snapshot, None)), _votes(after))),
        Row("next", (Cell("next failure", Tone.DIM), now, then)),
    ]


def _votes(votes: Votes | None) -> Cell:
    if votes is None:
        return _NONE
    count = f"{votes.present} of {votes.expected}"
    bar = votes.bar(max(BAR, min(2 * votes.expected - 1, 17)))
    return Cell(f"{bar:{BAR}} {count}", Tone.BAD if votes.present < votes.quorum else Tone.NORMAL)


def _safety(is_safe: bool | None) -> Cell:
    return Cell("unknown", Tone.DIM) if is_safe is None else Cell("safe") if is_safe else Cell("NOT safe", Tone.WARN)


def sentences(snapshot: Snapshot, answer: Answer) -> tuple[tuple[Note, ...], tuple[Note, ...]]:
    """Return what users would notice, and the assumptions."""
    if not isinstance(answer, Forecast):
        return (Note(_missing(answer), Tone.DIM if answer is None else Tone.WARN),), ()
    lines = [line for line in text.lines(answer._replace(assumptions=()), snapshot) if line[0] != "quorum"]
    noticed = tuple(Note(said, label=topic or " ") for topic, said in lines)
    if answer.outcome is Outcome.UNAFFECTED or (answer.outcome is Outcome.DOWN and answer.service is None) or not lines:
        noticed = (Note(text.headline(answer, snapshot)), *noticed)  # otherwise the lines say the same
    return noticed, tuple(Note(text.sentence(one, snapshot), Tone.DIM, "-") for one in answer.assumptions)


def as_text(view: View, forecast: Forecast) -> str:
    """Return the output of ``coroctl what-if``, below the name of the cluster and the time."""
    when = time.strftime("%Y-%m-%d %H:%M %Z", time.localtime(view.now))
    lines = (f"Forecast for {view.snapshot.cluster_name}, {when}", *text.whole(forecast, view.snapshot))
    return "".join(f"{neutral(line)}\n" for line in lines)


def switch_off(snapshot: Snapshot, nodes: Sequence[Node], answers: Answers) -> list[Row]:
    """Return for each node whether it may be shut down now, and why."""
    found = []
    for node in nodes:
        cells = stop_in_brief(answers.get(ok_to_stop.question((node.nodeid,))), snapshot)
        found.append(Row(str(node.nodeid), (Cell(label(node)), *cells)))
    return found


def may_reboot(snapshot: Snapshot, node: Node | None, answers: Answers) -> list[Note]:
    """Return in one answer whether the node may be shut down now; nothing unless it is online."""
    if node is None or node.status is not NodeStatus.JOINED:
        return []
    word, why = stop_in_brief(answers.get(ok_to_stop.question((node.nodeid,))), snapshot)
    text = ": ".join(filter(None, (word.text, why.text)))
    return [Note(text, word.tone if word.text else Tone.DIM, f"Reboot {crop(label(node), NAME_CELLS)}")]


def obstacles(snapshot: Snapshot, node: Node | None, answers: Answers) -> list[Note]:
    """Return in full why a node may not be shut down, and what to do first; nothing if it may."""
    forecast = answers.get(ok_to_stop.question((node.nodeid,))) if node else None
    answer = ok_to_stop.answer(snapshot, forecast) if isinstance(forecast, Forecast) else None
    if node is None or answer is None or answer.verdict is ok_to_stop.Verdict.YES:
        return []
    reasons, advice = (
        "; ".join(ok_to_stop.text(one, snapshot) for one in part) for part in (answer.reasons, answer.advice)
    )
    return [Note(f"{label(node)}: {reasons}", label="why not"), *[Note(advice, label="next")] * bool(advice)]


def may_stop(snapshot: Snapshot, forecast: Answer) -> tuple[Note, ...]:
    """Return the answer of ``ok-to-stop``, with its reasons, its effects and what to do first."""
    if not isinstance(forecast, Forecast):
        return sentences(snapshot, forecast)[0]
    answer = ok_to_stop.answer(snapshot, forecast)
    word = _VERDICTS[answer.verdict]
    parts = (
        (answer.reasons, word.tone, word.text),
        (answer.advice, Tone.NORMAL, "first"),
        (answer.interruptions, Tone.NORMAL, "effects"),
    )
    return tuple(
        Note("; ".join(ok_to_stop.text(one, snapshot) for one in notes), tone, name)
        for notes, tone, name in parts
        if notes
    )


def nothing_ticked(snapshot: Snapshot) -> str:
    """Return why there is no forecast while no failure is ticked."""
    if online(snapshot):
        return "Tick the nodes or the link that fail."
    return f"no forecast: {snapshot.reason or 'no node is known to be online'}"
