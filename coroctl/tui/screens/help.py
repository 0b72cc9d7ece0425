"""The screen that explains what the console shows, and lists the keys of the screen that was left for it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual.containers import VerticalScroll

from coroctl.tui.screens.page import Page, key_of
from coroctl_widgets import Heading, KeyTable, Note, Notes, Tone

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult

    from coroctl.tui.view import View

SEEN = (
    "SERVING   users are served, and one node can fail safely",
    "AT RISK   something is broken, or the next failure ends the service",
    "DOWN      nobody serves the address",
    "{next:9} the first thing to do; the key before it opens what helps",
    "━━━━━━ ━━━━━━┃╌╌╌╌╌╌   votes: two are here, one is missing; ┃ majority",
    "★ MASTER  serves     ● joined   ○ lost   ‖ suspended or paused",
    "▸ starts  · waits    × no sample         * the node that you are on",
    "2/2       links up, of all    v7>8  loaded is 7, the file is 8",
    "━━╌╌      load per processor",
)


class HelpScreen(Page):
    """`keys`: each key with what it does."""

    PLACE = "Help"

    CSS = """
    #page { height: 1fr; scrollbar-size: 0 0; }
    """

    def __init__(self, view: View | None, keys: Sequence[tuple[str, str]]) -> None:
        super().__init__(view)
        self._keys = KeyTable(keys)
        self._seen = Notes()

    def parts(self) -> ComposeResult:
        with VerticalScroll(id="page"):
            yield Heading("What you see")
            yield self._seen
            yield Heading("Keys", Note("docs/keys.md says how to change them", Tone.DIM))
            yield self._keys

    def on_mount(self) -> None:
        step = f"{key_of(self, 'next-step')} next".strip()
        self._seen.show_lines(tuple(Note(line.format(next=step)) for line in SEEN))
        self.query_one("#page").focus()
