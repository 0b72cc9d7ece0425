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
    "SERVING   the service is up, and one node can fail safely",
    "QUORATE   the cluster has quorum (shown where corolistener does not run)",
    "AT RISK   something is broken, or the next failure causes downtime",
    "DOWN      no node serves the virtual IP",
    "NO QUORUM no reachable node is part of a majority",
    "UNKNOWN   the state of the cluster cannot be determined",
    "{next:9} the first thing to do; the key opens the action or screen for it",
    "━━━━━━ ━━━━━━┃╌╌╌╌╌╌   votes: two present, one missing; ┃ marks quorum",
    "★ MASTER  runs the service    ● online   ○ offline   ‖ suspended or paused",
    "▸ starting   · waiting   × no sample   * the local node   ━━╌╌ load per CPU",
    "time lines: ○╌ offline   ‖╌ suspended   ╳ downtime   ! warning; now is last",
    "PAST      the cluster as it was; actions are off",
    "[x]       fails in the forecast; a forecast changes nothing",
    "2/2       links up, of all    v7>8  version 7 is loaded, the file has 8",
)


def help_page(legend: Notes, keys: KeyTable) -> VerticalScroll:
    hint = Note("to change them, see coroctl help keys", Tone.DIM)
    return VerticalScroll(Heading("Legend"), legend, Heading("Keys", hint), keys, id="page")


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
        yield help_page(self._seen, self._keys)

    def on_mount(self) -> None:
        step = f"{key_of(self, 'next-step')} next".strip()
        self._seen.show_lines(tuple(Note(line.format(next=step)) for line in SEEN))
