"""A dialog for what should not be done by mistake: what would happen, the checks, and a word to type before Enter.

The owner replaces the content as the action goes on (question, progress, result). The dialog only reports that it was
accepted or dismissed. No letter is a command in it, so that a name can be typed at once.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

from textual.binding import Binding
from textual.message import Message

from coroctl_widgets.line_widget import HIT, STRONG, LineWidget, Piece, Tone, rule
from coroctl_widgets.log.prompt import Editor
from coroctl_widgets.look import FIELD as GROUND
from coroctl_widgets.notes import tag_width, wrapped
from coroctl_widgets.text import cells, fit, neutral

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from textual import events
    from textual.binding import BindingType

    from coroctl_widgets.line_widget import Line

FIELD: Final = 30
"""Cells of the entry field."""
BAR: Final = 32
"""Cells of the bars that say how long steps took."""
ROOMY: Final = 76
"""From this width of the text on, there are bars, and wide margins."""
AROUND: Final = 4
"""Lines that are always there: the frame, the keys, and an empty one above them."""
ASKING: Final = 3
"""Lines of the question: its title, the entry field, and an empty one above them."""


class Remark(NamedTuple):
    """Untrusted text with its untrusted label. Without a label the text begins at the left edge."""

    text: str
    label: str = ""
    tone: Tone = Tone.NORMAL
    strong: bool = False
    title: bool = False
    """Whether it is the title of what follows."""
    took: tuple[float, float] | None = None
    """When the step began and ended, as shares of the whole; drawn as a bar."""


class Entry(NamedTuple):
    """A text that the user must type. `wanted`: exactly this text; empty: any text."""

    label: str
    wanted: str = ""
    hint: str = "nothing has changed yet"
    """Stands beside the field."""
    optional: bool = False
    """Whether Enter accepts an empty field. It has no effect with `wanted`."""


class ConfirmContent(NamedTuple):
    """The content of the dialog."""

    title: str
    remarks: tuple[Remark, ...] = ()
    corner: str = ""
    """The text at the right of the title, for example the command that does the same."""
    entry: Entry | None = None
    accept: str = ""
    """What Enter does after the right text was typed; empty: Enter closes the dialog."""
    dismiss: str = "Cancel"
    at_end: bool = False
    """Show the end of the remarks, because the last ones matter most."""
    more: tuple[Remark, ...] = ()
    """Remarks that the space bar shows and hides."""
    rest: tuple[Remark, ...] = ()
    """Remarks that are always shown below those of `more`."""
    failed: bool = False


class ConfirmDialog(LineWidget, can_focus=True):
    """The owner sets the width. The dialog is as high as its content, and never shrinks."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Cancel", id="cancel"),
        Binding("enter", "go_on", "Confirm", show=False, id="go-on"),
        Binding("down", "scroll(1)", "Down", show=False, id="down"),
        Binding("up", "scroll(-1)", "Up", show=False, id="up"),
        Binding("pagedown", "page(1)", "Page down", show=False, id="page-down"),
        Binding("pageup", "page(-1)", "Page up", show=False, id="page-up"),
    ]

    DEFAULT_CSS = """
    ConfirmDialog { width: 100%; max-width: 90; height: 12; max-height: 100%; }
    """

    @dataclass
    class Accepted(Message):
        """The user pressed Enter after typing the right text."""

        typed: str

    class Dismissed(Message):
        """The user closed the dialog."""

    def __init__(self, sheet: ConfirmContent, *, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.sheet = sheet
        """The content that is shown."""
        self._lines: tuple[Line, ...] = ()
        self._top = 0
        self._height = 0
        self._all = False
        self._editor = Editor()
        self._replace = False
        """Whether the next character replaces what was typed, because that was wrong."""

    def on_mount(self) -> None:
        self.show(self.sheet)

    def on_focus(self) -> None:
        self.repaint()  # the bindings are active only now

    def on_resize(self) -> None:
        self._lay_out()

    @property
    def texts(self) -> list[str]:
        """Every line of the content, visible or not."""
        return [" ".join("".join(piece.text for piece in line).split()) for line in self._lines]

    @property
    def typed(self) -> str:
        """What the user has typed."""
        return self._editor.text.strip()

    def show(self, sheet: ConfirmContent) -> None:
        """Replace the content. What was typed goes if something else is asked for."""
        if self.sheet.entry != sheet.entry:
            self._editor, self._all = Editor(), False
        self._replace = bool(self._editor.text)
        self.sheet = sheet
        self._top = len(sheet.remarks) * 99 if sheet.at_end else 0
        self._lay_out()

    def amend(self, sheet: ConfirmContent) -> None:
        """Replace the content with one that asks the same, and leave typing and scrolling undisturbed."""
        if sheet != self.sheet:
            self.sheet = sheet
            self._lay_out()

    def _lay_out(self) -> None:
        if not self.size.width:
            return
        sheet = self.sheet
        count = len(sheet.more)
        brief = (Remark(f"{count} check{'s' * (count != 1)} passed: Space shows them", "ok", Tone.GOOD),) * bool(count)
        remarks = (*sheet.remarks, *(sheet.more if self._all else brief), *sheet.rest)
        indent = tag_width((one.label, one.tone) for one in remarks)
        self._lines = tuple(line for one in remarks for line in self._remark(one, indent))
        if self._lines and self._lines[0]:
            self._lines = ((), *self._lines)
        self._height = max(self._height, len(self._lines) + AROUND + ASKING * (sheet.entry is not None))
        self.styles.height = self._height  # a layout only when it differs
        self._top = max(0, min(self._top, len(self._lines) - self._body))
        self.refresh()

    @property
    def _margin(self) -> int:
        return 3 if self.size.width > ROOMY else 1

    @property
    def _room(self) -> int:
        return max(self.size.width - 2 - 2 * self._margin, 1)

    @property
    def _body(self) -> int:
        """The number of lines for remarks."""
        return max(self.size.height - AROUND - ASKING * (self.sheet.entry is not None), 1)

    def _remark(self, one: Remark, indent: int) -> Iterator[Line]:
        if one.title:
            yield ()
            yield rule(one.text, (), self._room)
            return
        bar = one.took if self._room >= ROOMY else None
        room = self._room - (BAR + 2) * (bar is not None)
        for number, line in enumerate(wrapped(one.text, one.tone, one.label, indent, room, *[STRONG] * one.strong)):
            yield (*line, *self._bar(line, bar, one.tone)) if bar and number == 0 else line

    def _bar(self, line: Line, took: tuple[float, float], tone: Tone) -> Line:
        begin, end = (round(share * BAR) for share in took)
        begin = min(begin, BAR - 1)
        used = sum(cells(piece.text) for piece in line)
        bar, shown = "━" * max(end - begin, 1), Tone.BAD if tone is Tone.BAD else Tone.DIM
        return (Piece(" " * (self._room - used - BAR + begin)), Piece(bar, (shown.value,)))

    def line(self, y: int) -> Line:
        frame = (Tone.BAD.value,) if self.sheet.failed else (Tone.PRESS.value,)
        last, width = self.size.height - 1, self.size.width
        if y == 0:
            return self._top_line(frame)
        if y == last:
            return (Piece(f"╰{'─' * (width - 2)}╯", frame),)
        inner = tuple(self._inner(y - 1, last - 1))
        used = sum(cells(piece.text) for piece in inner)
        margin = " " * self._margin
        rest = Piece(" " * max(self._room - used, 0) + margin)
        return (Piece("│", frame), Piece(margin), *inner, rest, Piece("│", frame))

    def _top_line(self, frame: tuple[str, ...]) -> Line:
        width = self.size.width - 6
        title = fit(self.sheet.title, min(cells(neutral(self.sheet.title)), width))
        corner = neutral(self.sheet.corner)
        corner = f" {corner} " if corner and cells(corner) + cells(title) + 4 <= width else ""
        dashes = "─" * (width - cells(title) - cells(corner))
        return (
            Piece("╭─ ", frame), Piece(title, (STRONG,)), Piece(f" {dashes}", frame),
            Piece(corner, (Tone.DIM.value,)), Piece("─╮", frame),
        )  # fmt: skip

    def _inner(self, y: int, height: int) -> Iterable[Piece]:
        """Return a line between the frame's sides. The last ones are the question and the keys."""
        if y == height - 1:
            return self._keys()
        if self.sheet.entry is not None and y == height - ASKING - 1:
            return rule(self.sheet.entry.label, (), self._room)
        if self.sheet.entry is not None and y == height - ASKING:
            return self._entry()
        return self._lines[self._top + y] if y < self._body and self._top + y < len(self._lines) else ()

    def _entry(self) -> Line:
        """Return the entry field, and whether the text is the right one."""
        wanted, typed = self.sheet.entry.wanted if self.sheet.entry else "", self.typed
        if typed and typed == wanted:
            said = Piece("  ok", (Tone.GOOD.value,))
        elif typed and not wanted.startswith(typed) and wanted:
            said = Piece(f"  {neutral(typed)} is not {neutral(wanted)}", (Tone.WARN.value,))
        else:
            said = Piece(f"  {neutral(self.sheet.entry.hint if self.sheet.entry else '')}", (Tone.DIM.value,))
        field = (HIT,) if self._replace else (GROUND, STRONG)
        return (Piece("▌ ", (Tone.PRESS.value, GROUND)), *self._editor.drawn(FIELD, "", field, (GROUND,)), said)

    def _keys(self) -> Line:
        sheet = self.sheet
        seen, count = self._top + self._body, len(self._lines)
        more = f"   ↑↓ {min(seen, count)} of {count} lines" if count > self._body else ""
        cancel, go_on = self._key_of("cancel"), self._key_of("go-on")
        left: Line = (Piece(cancel, (Tone.PRESS.value,)), Piece(f" {neutral(sheet.dismiss)}{more}", (Tone.DIM.value,)))
        does, copy = neutral(sheet.accept), self._key_of("copy-typing")
        if copy and cells(f"{cancel}{left[1].text}   {copy} Copy  {go_on} {does}") <= self._room:
            left += (Piece(f"   {copy}", (Tone.PRESS.value,)), Piece(" Copy", (Tone.DIM.value,)))
        if not does:
            return left
        gap = self._room - sum(cells(piece.text) for piece in left) - cells(does) - cells(f"{go_on} ")
        return (*left, Piece(" " * max(gap, 2)), Piece(go_on, (Tone.PRESS.value,)), Piece(f" {does}"))

    def _key_of(self, name: str) -> str:
        """Return the key of the binding with this ID, which the user may have changed."""
        for key, active in self.screen.active_bindings.items():
            if active.binding.id == name:
                return {"escape": "Esc", "enter": "Enter"}.get(key) or self.app.get_key_display(active.binding)
        return ""

    def _is_command(self, event: events.Key) -> bool:
        """Whether the key is not for the entry."""
        active = None if event.is_printable else self.screen.active_bindings.get(event.key)
        is_bound = active is not None and active.binding.id is not None
        return is_bound or event.key in ("enter", "escape", "up", "down", "pageup", "pagedown", "ctrl+l")

    def on_key(self, event: events.Key) -> None:
        """Type into the entry. The space bar, before anything is typed, shows or hides the checks that passed."""
        if event.key == "space" and self.sheet.more and not self._editor.text:
            self._all = not self._all
            self._lay_out()
        elif self.sheet.entry is None or self._is_command(event):
            return
        else:
            if self._replace and event.is_printable:
                self._editor = Editor()
            self._replace = False
            self._editor.press(event.key, event.character if event.is_printable else None)
            self.repaint()
        event.stop()
        event.prevent_default()

    def on_paste(self, event: events.Paste) -> None:
        if self.sheet.entry is not None:
            event.stop()
            self._editor.insert(event.text)
            self.repaint()

    def action_go_on(self) -> None:
        """Accept, if the right text was typed. Without a question, close the dialog."""
        sheet, typed = self.sheet, self.typed
        if not sheet.accept:
            self.post_message(self.Dismissed())
        elif sheet.entry is None or (
            typed == sheet.entry.wanted if sheet.entry.wanted else typed or sheet.entry.optional
        ):
            self.post_message(self.Accepted(typed))
        else:
            self._replace = bool(typed)
            self.repaint()

    def action_dismiss(self) -> None:
        self.post_message(self.Dismissed())

    def action_scroll(self, lines: int) -> None:
        self._top = max(0, min(self._top + lines, len(self._lines) - self._body))
        self.repaint()

    def action_page(self, pages: int) -> None:
        self.action_scroll(pages * max(self._body - 1, 1))
