"""Each widget of `coroctl_widgets.legacy` with some values, as a program for release 0.1 builds it."""

from __future__ import annotations

from collections.abc import Iterable

from coroctl_widgets import (
    Badge,
    Choice,
    Course,
    Entry,
    Event,
    EventList,
    Gauge,
    Level,
    LinkMatrix,
    Listing,
    LogTail,
    Matrix,
    Note,
    Numbered,
    Paper,
    QuorumGauge,
    Remark,
    Sheet,
    SheetDialog,
    Span,
    Sparkline,
    Spot,
    Title,
    TitleBar,
    Tone,
)


def choice() -> Iterable[Choice]:
    """One that can be chosen, and one that cannot."""
    for word in ("Cancel", "Promote"):
        choice = Choice()
        choice.set_reactive(Choice.value, word)
        choice.disabled = word == "Promote"
        yield choice


def event_list() -> Iterable[EventList]:
    """A night, with one line that tries to do harm."""
    night = (
        Event("03:12:01", Level.INFO, "token 1000 ms, 3 nodes"),
        Event("03:12:44", Level.WARN, "link 1 to node2 is down"),
        Event("03:12:45", Level.ERROR, "node3 left the membership"),
        Event("03:12:46", Level.INFO, "name with \x1b[31mcolour\x1b[0m, \x1b]0;title\x07 and \u202ereversed"),
        Event("03:12:46", Level.INFO, "節点三 の接続が切れました " * 5),
        Event("03:13:20", Level.OK, "node3 joined again"),
    )
    yield EventList([night[i % len(night)] for i in range(60)])


def link_matrix() -> Iterable[LinkMatrix]:
    """Five nodes, of which two do not hear each other, and one is deaf to another; names that try to do harm."""
    names = ("node1", "node2", "ノード三", "a-node-with-a-name-that-is-far-too-long", "\x1b[2J\u202eevil")
    rows = []
    for i in range(5):
        row = [Spot("-", Tone.DIM) if i == j else Spot("ok", Tone.GOOD) for j in range(5)]
        if i == 0:
            row[1:] = [Spot(f"{ms} ms", heat=heat) for ms, heat in ((0.1, 0.0), (0.9, 0.3), (4.0, 0.6), (60, 0.99))]
        rows.append(row)
    rows[1][2] = rows[2][1] = Spot("CUT", Tone.BAD)
    rows[3][0] = Spot("DEAF", Tone.BAD)
    rows[4][2] = Spot("?", Tone.DIM)
    yield LinkMatrix(Matrix(names, tuple(tuple(row) for row in rows)), corner="hears")


def listing() -> Iterable[Listing]:
    """A configuration with a remark, and a line that tries to do harm."""
    bad = Note("error: the port is taken twice (choose another one)", Tone.BAD)
    yield Listing(
        (
            Numbered(0, notes=(Note("warning: there is no version", Tone.WARN),)),
            Numbered(1, (Span("# made by hand", Tone.DIM),)),
            Numbered(2, (Span("server", strong=True), Span(" {"))),
            Numbered(3, (Span("    port", name=True), Span(": 80")), (bad,)),
            Numbered(4, (Span("    name", name=True), Span(": \x1b[2J\u202e" + "evil " * 30))),
            Numbered(5, (Span("}"),)),
        )
    )


def log_tail() -> Iterable[LogTail]:
    """A corosync.log, and one that is not there."""
    lines = (
        "Mar 03 03:12:44 [812] node1 corosync notice  [TOTEM ] Token has not been received in 750 ms",
        "Mar 03 03:12:44 [812] node1 corosync warning [KNET  ] host: host: 3 has no active links",
        "Mar 03 03:12:45 [812] node1 corosync error   [TOTEM ] FAILED TO RECEIVE \x1b[1mbold\x1b[0m",
        "Mar 03 03:12:46 [812] node1 corosync notice  [QUORUM] Members[2]: 1 2",
    )
    log = LogTail("/var/log/corosync/corosync.log")
    log.append(f"{lines[i % len(lines)]} ({i})" for i in range(80))
    yield log
    missing = LogTail("/var/log/corolistener.log")
    missing.set_source("/var/log/corolistener.log", "no such file: corolistener does not run here")
    yield missing


def paper() -> Iterable[Paper]:
    """Checks and consequences."""
    yield Paper(
        (
            Remark("node3 is the last node that may be master: nobody would serve", "FAIL successor", Tone.BAD),
            Remark("What will happen", strong=True),
            Remark("10.0.0.100/32 moves from node1 to node2 after 1 s, silent for less than 0.1 s", "address"),
        )
    )


def quorum_gauge() -> Iterable[QuorumGauge]:
    """Well, at the edge, without quorum, unknown."""
    yield QuorumGauge(Gauge(5, 3, 5, quorate=True, spare=2))
    yield QuorumGauge(Gauge(3, 3, 5, quorate=True, spare=0, flags=("WaitForAll", "Qdevice")))
    yield QuorumGauge(Gauge(1, 2, 3, quorate=False))
    yield QuorumGauge(Gauge(501, 501, 1000, quorate=True, spare=0))
    yield QuorumGauge(Gauge(1, 1, 2, quorate=True, spare=0, flags=("2Node",)))
    yield QuorumGauge(Gauge(reason="corosync is not running"))


def sheet_dialog() -> Iterable[SheetDialog]:
    """A question that takes a name."""
    yield SheetDialog(
        Sheet(
            "Promote node2",
            (
                Remark("node2: the device of the cluster address is down", "FAIL device"),
                Remark("What will happen", strong=True),
                Remark("10.0.0.100/32 moves from node1 to node2 after 1 s, silent for less than 0.1 s", "address"),
            ),
            "coroctl promote node2 --yes",
            Entry("Type node2 to go on:", "node2"),
            "Promote",
        )
    )


def sparkline() -> Iterable[Sparkline]:
    """A rise, a gap, one far out, none yet, and a name that tries to do harm."""
    yield Sparkline(Course("load", tuple(float(i % 9) for i in range(80)), "3.0", top=8.0))
    yield Sparkline(Course("latency", (1.0, 1.2, None, None, 1.1, 9.0, 1.0), "1.0 ms", tone=Tone.WARN))
    yield Sparkline(Course("idle", (0.0,) * 30, "0 %"))
    yield Sparkline(Course("no data"))
    yield Sparkline(Course("\x1b[2Jevil and far too long", (1.0, 2.0), "\u202e" + "x" * 40, tone=Tone.BAD))


def title_bar() -> Iterable[TitleBar]:
    """A fresh bar, a stale one, one without data."""
    title = Title("coroctl", "VMmanager", "node1", "native", 0.2, "QUORATE", Tone.GOOD)
    yield TitleBar(title)
    yield TitleBar(title._replace(age=3, state="degraded", tone=Tone.WARN))
    yield TitleBar(title._replace(age=12, state="NOT QUORATE", tone=Tone.BAD, source="daemon"))
    badged = TitleBar(title)
    badged.badge = Badge("PRODUCTION", "red")
    yield badged
    yield TitleBar(Title("coroctl", state="corosync is not running", tone=Tone.BAD))


DEMOS = {
    one.__name__: one
    for one in (
        choice,
        event_list,
        link_matrix,
        listing,
        log_tail,
        paper,
        quorum_gauge,
        sheet_dialog,
        sparkline,
        title_bar,
    )
}
