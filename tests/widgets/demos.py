"""Every widget with some values, for pictures, and to be tried: ``python -m tests.widgets.demos NAME``; q ends it."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, ClassVar

from textual.app import App

from coroctl_widgets import (
    Align,
    AnnotatedText,
    Band,
    Cell,
    Column,
    ConfirmContent,
    ConfirmDialog,
    Dot,
    Entry,
    Heading,
    Headline,
    Keys,
    KeyTable,
    LiveTable,
    LogView,
    NodeMap,
    Note,
    Notes,
    Numbered,
    Remark,
    Row,
    Span,
    Steps,
    TimedStep,
    Timeline,
    TimeLines,
    Tone,
    Votes,
)
from coroctl_widgets.band import Form
from coroctl_widgets.time_lines import HOUR_S, Lane, Mark, Period, Sample

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from textual.app import ComposeResult
    from textual.binding import BindingType
    from textual.widget import Widget


class Demo(App[None]):
    """An application that shows widgets below each other."""

    BINDINGS: ClassVar[list[BindingType]] = [("q", "quit", "Quit")]
    ENABLE_COMMAND_PALETTE = False

    def __init__(self, build: Callable[[], Iterable[Widget]]) -> None:
        super().__init__(ansi_color=True)  # not later: Textual chooses its filter for NO_COLOR by it
        self._build = build
        self.theme = "ansi-dark"
        self.animation_level = "none"

    def compose(self) -> ComposeResult:
        yield from self._build()


def annotated_text() -> Iterable[Widget]:
    """Show a configuration with remarks, and a line that tries to do harm."""
    bad = Note("error: the port is taken twice (choose another one)", Tone.BAD)
    yield AnnotatedText(
        (
            Numbered(0, notes=(Note("warning: there is no version", Tone.WARN),)),
            Numbered(1, (Span("# made by hand", Tone.DIM),)),
            Numbered(2, (Span("server", strong=True), Span(" {"))),
            Numbered(3, (Span("    port", name=True), Span(": 80")), (bad,)),
            Numbered(4, (Span("    name", name=True), Span(": \x1b[2J\u202e" + "evil " * 30))),
            Numbered(5, (Span("}"),)),
        )
    )


def band() -> Iterable[Widget]:
    """Show the band of three clusters, and the title of a screen."""
    votes = Votes(3, 2, 3, 1)
    well = Headline("SERVING", Tone.GOOD, "No problems", votes=votes, cluster="VMmanager")
    well = well._replace(service="app.service on node2 at 10.0.0.100", duration="for 12 days")
    lost = well._replace(
        word="AT RISK", tone=Tone.WARN, who="node1 is offline", votes=Votes(2, 2, 3, 0), next="bring node1 back"
    )
    down = lost._replace(word="DOWN", tone=Tone.BAD, who="Nobody serves \x1b[2J\u202eevil", key="x")
    title = well._replace(place="Links", clock="Thu 03:14")
    for form, value in ((Form.LARGE, well), (Form.BADGE, lost), (Form.LARGE, down), (Form.TITLE, title)):
        band = Band(form)
        band.set_reactive(Band.value, value)
        yield band


def dialog() -> Iterable[Widget]:
    """Show a question that asks for a name."""
    yield ConfirmDialog(
        ConfirmContent(
            "Promote node2",
            (
                Remark("node2 will serve 10.0.0.100, and node1 will stand by", strong=True),
                Remark("10.0.0.100 is silent for less than 0.1 s", "address"),
                Remark("Checks", title=True),
                Remark("the device of the cluster address is down", "FAIL", Tone.BAD),
            ),
            "coroctl promote node2 --yes",
            Entry("To go on, type the name of the node", "node2"),
            "Promote node2",
            more=(Remark("3 votes, 2 needed", "quorate"),),
        )
    )


def keys() -> Iterable[Widget]:
    """Show the keys of the demo itself, and a table."""
    yield KeyTable((("q", "Quit"), ("PgUp", "Page up"), ("Enter", "Open what the cursor is on")) * 3)
    yield Keys()


def log() -> Iterable[Widget]:
    """Show this host's corosync log, or the file that is named on the command line."""
    import sys

    yield LogView(sys.argv[1] if len(sys.argv) > 1 else "/var/log/corosync/corosync.log")


def node_map() -> Iterable[Widget]:
    """Show 40 nodes, of which two are lost."""
    dots = (
        Dot(f"n{n:02}", "○", Tone.BAD, told=True) if n in (7, 33) else Dot(f"n{n:02}", "●", Tone.GOOD)
        for n in range(40)
    )
    shown = NodeMap()
    shown.set_reactive(NodeMap.value, tuple(dots))
    shown.styles.height = 4
    yield shown


def notes() -> Iterable[Widget]:
    """Show a title, two notes, and a widget without any."""
    yield Heading("Nodes", Note("1 lost", Tone.BAD), Note(", 2 are here", Tone.DIM))
    notes = Notes()
    notes.set_reactive(
        Notes.value, (Note("n1 is master since 14:01:07, term 4"), Note("ALARM: the state is lost", Tone.BAD))
    )
    notes.styles.height = 2
    yield notes
    yield Notes()


def live_table() -> Iterable[Widget]:
    """Show nodes of a cluster; some names try to do harm."""
    columns = (
        Column("node", "Node", 12, grow=1),
        Column("id", "Id", 4, Align.RIGHT),
        Column("address", "Address", 15, drop=2),
        Column("state", "State", 10),
        Column("role", "Role", 9),
        Column("prio", "Priority", 8, Align.RIGHT, drop=1),
        Column("links", "Links", 9, drop=3),
    )
    names = ("node1", "node2", "ノード三", "a-node-with-a-name-that-is-far-too-long", "\x1b[2J\u202eevil", "node6")
    states = (("● joined", Tone.GOOD), ("◐ slow", Tone.WARN), ("○ left", Tone.BAD), ("- absent", Tone.DIM))
    rows = []
    for i in range(40):
        state = states[i % 4] if i < 6 else states[0]
        texts = (names[i] if i < 6 else f"node{i + 1}", str(i + 1), f"10.0.0.{i + 1}")
        plain = tuple(Cell(text) for text in texts)
        role = "master" if i == 0 else "slave"
        rest = (Cell(*state), Cell(role if state[1] is Tone.GOOD else "-"), Cell(str(100 - i)), Cell("up up"))
        rows.append(Row(f"n{i}", (*plain, *rest)))
    yield LiveTable(columns, rows, arranged=True)


def time_lines() -> Iterable[Widget]:
    """Show a night with a failover, and names that try to do harm."""
    end = 1_795_354_245.0
    at = [end - hours * HOUR_S for hours in range(25)]
    lanes = (
        Lane(
            "address",
            (
                Period(at[24], at[5], Mark.HELD, "node2"),
                Period(at[5], at[5] + 2, Mark.SILENT),
                Period(at[5] + 2, at[2], Mark.HELD, "node1"),
                Period(at[2], end, Mark.HELD, "\x1b[2Jevil"),
            ),
        ),
        Lane("node1", (Period(at[24], end, Mark.WELL), Period(at[9], at[9] + 60, Mark.TROUBLE))),
        Lane(
            "node2", (Period(at[24], at[5], Mark.WELL), Period(at[5], at[3], Mark.LOST), Period(at[3], end, Mark.WELL))
        ),
        Lane("node3", (Period(at[20], end, Mark.WELL), Period(at[12], at[7], Mark.SUSPENDED))),
        Lane(
            "latency", samples=tuple(Sample(at[n + 1], at[n], 40.0 / (1 + abs(n - 9) ** 2)) for n in range(20)), top=40
        ),
    )
    lines = TimeLines()
    lines.set_reactive(TimeLines.value, Timeline("Last 24 hours", at[24], end, lanes))
    lines.styles.height = lines.needed
    yield lines


def steps() -> Iterable[Widget]:
    """Show the steps of a failover, with the one that ends the downtime selected."""
    shown = Steps()
    shown.steps = (
        TimedStep("03:12:44.0", "node1", "no longer answers"),
        TimedStep("03:12:45.2", "node2", "takes over", "+1.2 s", (0.0, 0.4), Tone.BAD, "1.2 s down"),
        TimedStep("03:12:47.0", "\x1b[2Jevil", "restarts db", "+3.0 s", (0.4, 1.0)),
    )
    shown.selected = 1
    shown.styles.height = len(shown.steps)
    yield shown


DEMOS: dict[str, Callable[[], Iterable[Widget]]] = {
    build.__name__: build
    for build in (
        *(annotated_text, band, dialog, keys, log, node_map, notes),
        live_table,
        steps,
        time_lines,
    )
}


if __name__ == "__main__":
    Demo(DEMOS[sys.argv.pop(1)]).run()
