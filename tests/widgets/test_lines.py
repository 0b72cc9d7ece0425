"""What is compared with what was painted: it must hold wherever else Textual paints or does not."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from textual.geometry import Size
from textual.screen import ModalScreen

import coroctl_widgets
from coroctl_widgets import Cell, Column, LiveTable, Row
from tests.widgets.stage import Terminal, on_terminal

if TYPE_CHECKING:
    from textual.pilot import Pilot

    from coroctl_widgets.line_widget import LineWidget


def table(*texts: str) -> LiveTable:
    return LiveTable((Column("what", "", 20, grow=1),), rows(*texts), newest_last=True)


def rows(*texts: str) -> list[Row]:
    return [Row(text, (Cell(text),)) for text in texts]


async def assert_painted(widget: LineWidget, pilot: Pilot[object], terminal: Terminal) -> None:
    await pilot.pause()
    shown = terminal.lines
    widget.refresh()
    await pilot.pause()
    assert shown == terminal.lines


async def test_what_changes_under_a_modal_screen_is_seen_afterwards() -> None:
    events = table("before")

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        await pilot.app.push_screen(ModalScreen[None]())
        events.set_rows(rows("before", "meanwhile"))
        await pilot.pause()
        events.set_rows(rows("before", "meanwhile", "and more"))
        pilot.app.pop_screen()
        await assert_painted(events, pilot, terminal)

    terminal = await on_terminal(events, act, size=(40, 5))
    assert [line.split()[-1] for line in terminal.lines[:3]] == ["before", "meanwhile", "more"]


async def test_what_changes_while_hidden_is_seen_afterwards() -> None:
    events = table("before")

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        events.display = False
        await pilot.pause()
        events.set_rows(rows("before", "meanwhile"))
        await pilot.pause()
        events.display = True
        await assert_painted(events, pilot, terminal)

    terminal = await on_terminal(events, act, size=(40, 5))
    assert terminal.lines[1].endswith("meanwhile")


async def test_a_smaller_window_is_painted_anew() -> None:
    long = [f"event {i} with a long text" for i in range(9)]
    events = table(*long)

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        await pilot.resize_terminal(30, 3)
        while events.size != Size(30, 3):  # Textual lays out after a timer
            await pilot.pause()
        events.set_rows(rows(*long, "at last"))
        await assert_painted(events, pilot, terminal)

    terminal = await on_terminal(events, act, size=(40, 5))
    assert terminal.lines[2][:30].rstrip().endswith("at last")


def test_every_public_name_is_there() -> None:
    assert all(getattr(coroctl_widgets, name) for name in coroctl_widgets.__all__)
    with pytest.raises(AttributeError, match="nothing"):
        coroctl_widgets.nothing  # noqa: B018 - the access is the test
