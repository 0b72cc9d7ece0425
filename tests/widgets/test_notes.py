"""Notes: a line each, harmless, and no more is sent than what changed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual.containers import Vertical

from coroctl_widgets import Heading, Note, Notes, Tone
from tests.widgets.stage import Terminal, on_terminal

if TYPE_CHECKING:
    from textual.pilot import Pilot


async def test_only_changed_lines_are_sent() -> None:
    notes = Notes()
    notes.set_reactive(Notes.value, (Note("n1 is master"), Note("ALARM: it burns", Tone.BAD)))

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        assert terminal.lines[:2] == ["  n1 is master", "  ALARM: it burns"]
        notes.value = (Note("n2 is master"), Note("ALARM: it burns", Tone.BAD))
        await pilot.pause()
        assert "ALARM" not in terminal.sent
        assert 0 < terminal.bytes_since_last() < 150
        notes.value = (Note("n2 is master"),)
        await pilot.pause()

    terminal = await on_terminal(notes, act)
    assert terminal.lines[:2] == ["  n2 is master", ""]


async def test_long_texts_wrap_beside_their_labels() -> None:
    notes = Notes()
    notes.set_reactive(Notes.value, (Note("a link is down", Tone.WARN, "WARN"), Note("check the cable", label="next")))

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        assert terminal.lines[:4] == ["   WARN   a link is", "          down", "  next    check the", "          cable"]
        assert notes.size.height == 4

    await on_terminal(notes, act, size=(20, 6))


async def test_no_text_can_command_the_terminal() -> None:
    notes = Notes()
    notes.set_reactive(Notes.value, (Note("\x1b[2J[red]\u202e" + "x" * 200),))

    async def act(pilot: Pilot[object], terminal: Terminal) -> None:
        await pilot.pause()
        assert "\u202e" not in terminal.lines[0]
        assert "[red]" in terminal.lines[0]
        assert len(terminal.lines[0]) <= 80

    await on_terminal(notes, act)


async def test_a_title_that_changes_while_hidden_reappears_with_the_new_text():
    heading = Heading("all online")
    panel = Vertical(heading)

    async def act(pilot, terminal):
        panel.display = False
        await pilot.pause()
        heading.show("one offline")
        panel.display = True
        await pilot.pause()

    terminal = await on_terminal(panel, act)
    assert "one offline" in "".join(terminal.lines)
