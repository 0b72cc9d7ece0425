"""The band at the top of every screen: the verdict in one large word, and who serves, since when, and how safely."""

from __future__ import annotations

import re
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple

from textual.reactive import reactive

from coroctl_widgets.letters import LETTERS
from coroctl_widgets.line_widget import LineWidget, Piece, Tone
from coroctl_widgets.text import ELLIPSIS, cells, crop, fit, neutral, wrap

if TYPE_CHECKING:
    from coroctl_widgets.line_widget import Line

ROWS: Final = 3
"""A large letter is this many lines high."""
NARROW, WIDE = 60, 100
"""Below NARROW the answers stand under the badge. From WIDE on the margins have two cells."""
GAP: Final = 2
BLOCK: Final = 37
"""Cells of the block behind a large word."""
LONGEST_BADGE: Final = 11
LEAST: Final = 24
"""Cells below which an answer makes no sense."""
MOST_NAME: Final = 24
"""Cells of the cluster's name, and of its label."""
_CLAUSE_END: Final = re.compile(
    r"""\([^()]*\)|"[^"]*"|`[^`]*`|(?<!\w)'[^']*'|(;|:(?! (?:on|off)\b)|,(?= (?:and|or|so|then|which) )) """
    r"|( )(?=\([^()]*\)(?:;|$))|(?:^|(?<=; ))(?:on|if|once|when|after) [^:;]*:"
)
"""Its groups are where a long text may end: not in brackets, quotes, a list or a setting, nor at a condition."""
MANY: Final = 10
"""From so many votes on, they are one piece."""
BARS: Final = (20, 32)
"""Cells of all votes together, on a narrow and on a wide terminal."""
LEAST_BAR: Final = 5
PIECE: Final = 6


class Votes(NamedTuple):
    """The votes. `spare`: how many more nodes may fail; None: unknown."""

    present: int
    quorum: int
    expected: int
    spare: int | None = None
    some: bool | None = None
    """If `spare` is 0: whether some node can fail safely nevertheless. None: judge by the votes alone."""

    def __str__(self) -> str:
        votes = f"{self.present} of {self.expected} vote{'s' * (self.expected != 1)}"
        if self.present < self.quorum:
            return f"{votes}: {self.quorum - self.present} more needed"
        match self.spare:
            case None:
                return votes
            case 0:
                some = self.quorum < self.present == self.expected if self.some is None else self.some
                which = ", but not every" if some else ": no"
                return f"{votes}{which} node can fail safely"
            case 1:
                return f"{votes}: one node can fail safely"
            case _:
                return f"{votes}: {self.spare} nodes can fail safely"

    def bar(self, width: int) -> str:
        """Return a piece for each vote, dashed if it is missing, and a mark where the quorum is reached."""
        if self.expected < 1:
            return ""
        if self.expected >= MANY or 2 * self.expected - 1 > width:
            width = width if self.expected >= MANY else min(width, self.expected)
            filled, mark = (max(1, one * width // self.expected) for one in (self.present or 1, self.quorum))
            bar = "━" * min(filled, width) + "╌" * (width - filled)
            return f"{bar[:mark]}┃{bar[mark:]}"
        size = min(PIECE, (width + 1) // self.expected - 1)
        pieces = (("━" if one < self.present else "╌") * size for one in range(self.expected))
        return "".join(f"{one}{'┃' if number == self.quorum else ' '}" for number, one in enumerate(pieces, 1)).rstrip()


class Headline(NamedTuple):
    """The content of the band. All texts are untrusted."""

    word: str
    tone: Tone = Tone.DIM
    who: str = ""
    since: str = ""
    """The second line, if there is nothing to do."""
    next: str = ""
    key: str = ""
    """The key that opens what helps with the next step."""
    votes: Votes | None = None
    cluster: str = ""
    seen: str = ""
    """From where the cluster is seen, or how old the data are."""
    clock: str = ""
    stale: bool = False
    place: str = ""
    """The name of the screen, if it is not the overview."""
    label: str = ""
    """The user's own name for the cluster, and its colour."""
    colour: str = ""
    hint: tuple[str, str] | None = None
    """A key and what it does, which a title has in place of the clock."""
    via: str = ""
    """The way by which the data come, if they are not this host's. It stands before the clock."""
    more: str = ""
    """The key that shows what the band has no room for."""


class Form(Enum):
    """How much of a headline a band shows."""

    TITLE = "title"
    """One line: the title of a screen."""
    BADGE = "badge"
    """All answers, beside the verdict as a badge."""
    LARGE = "large"
    """All answers, beside the verdict in large letters."""


HEIGHTS: Final = {Form.TITLE: 1, Form.BADGE: ROWS + 1, Form.LARGE: ROWS + 2}
_CALM: Final = {Tone.GOOD: "votes-ok", Tone.PRESS: "votes-press", Tone.DIM: "ink-muted"}
"""The style of large letters and of the votes, for the tones that are no fault. PRESS is that of planned work."""


class Band(LineWidget):
    """It is as wide as the terminal. Its height does not depend on its texts, so that nothing below it moves."""

    DEFAULT_CSS = """
    Band { height: 1; }
    """

    value: reactive[Headline] = reactive(Headline("CONNECTING"), repaint=False, layout=False)

    def __init__(self, form: Form = Form.TITLE, *, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.form = form
        self._most = 0
        self._lines: tuple[Line, ...] = ()

    @property
    def needed(self) -> int:
        """The height, in lines."""
        return max(len(self._lines), HEIGHTS[self.form])

    def take_form(self, form: Form, most: int = 0) -> None:
        """Set the form. If nothing is below the band, `most` lets it grow to so many lines."""
        self.form, self._most = form, most
        self._lay_out()

    def on_resize(self) -> None:
        self._lay_out()

    def watch_value(self) -> None:
        self._lay_out()

    def line(self, y: int) -> Line:
        return self._lines[y] if y < len(self._lines) else ()

    def _lay_out(self) -> None:
        if self.is_running:
            self._lines = (self._title(),) if self.form is Form.TITLE else self._answers()
            self.styles.height = len(self._lines)  # a layout only when it differs
            self.repaint()

    def _style(self, part: str) -> str:
        return f"{part}-{self.value.tone.value}"

    @property
    def _margin(self) -> int:
        return 2 if self.app.size.width >= WIDE else 1

    def _badge(self) -> Line:
        badge = Piece(f" {self.value.word} ", (self._style("fill"),))
        return (self._blank(self._margin), badge, self._blank(max(LONGEST_BADGE - cells(badge.text), 1)))

    def _blank(self, width: int) -> Piece:
        return Piece(" " * width, (self._style("band"),))

    def _title(self) -> Line:
        """Return the title of a screen, with the reason for the verdict if there is room."""
        said, badge, band = self.value, self._badge(), self._style("band")
        now: Line = (*self._small_gauge(), *self._via(), self._now())
        if said.hint is not None:
            now = (Piece(neutral(said.hint[0]), (band, Tone.PRESS.value)), Piece(f" {neutral(said.hint[1])}", (band,)))
        place = neutral("  ›  ".join(filter(None, (said.cluster, said.place))))
        before = (*badge, *self._label())
        room = self.app.size.width - _width((*before, *now)) - self._margin - GAP
        if cells(place) > room and not (said.stale or said.hint):  # The clock gives way.
            now, room = now[:-1], room + _width(now[-1:])
        left = (*before, Piece(crop(place, max(room, 0)), (self._style("ink"),)))
        room -= _width(left[-1:]) + GAP
        who = crop(" ".join(shortened(said.who, room, 1, signs=";")), room)
        reason = (Piece(who, (band,)), self._blank(GAP)) if room >= LEAST else ()
        return self._across(left, (*reason, *now))

    def _answers(self) -> tuple[Line, ...]:
        """Return who serves; since when, or what to do; how many votes are left. Names and times are at the right."""
        width, is_large = self.app.size.width, self.form is Form.LARGE
        is_narrow = width < NARROW and not is_large
        side = self._large(0) if is_large else self._badge()
        indent = self._margin if is_narrow else _width(side)
        room = max(width - indent - self._margin, 1)
        corner = self._corner()
        if room - _width(corner[0]) - GAP < LEAST:
            corner[0] = corner[0][-1:]
        beside = 0 if is_narrow else _width(corner[0]) + GAP
        height, is_apart = HEIGHTS[self.form], is_narrow or room - beside < LEAST  # the corner needs a line of its own
        texts, is_cut = self._texts(room, room if is_apart else room - beside, max(self._most, height) - 1 - is_apart)
        above = ROWS - (is_large or is_apart)
        if len(texts) < above and not (is_large or self.value.stale):
            texts.append((Piece(crop(self.value.seen, room), (self._style("band"),)),))
        texts += [(self._blank(0),)] * (above - len(texts)) + [self._gauge(room)]
        if is_apart or (is_large and len(texts) < height):
            texts.insert(0, ())
        texts += [()] * (height - len(texts))
        found = []
        for y, text in enumerate(texts):
            before = self._large(y - 1) if is_large else side if y == 0 else (self._blank(indent),)
            if is_cut and self.value.more and not is_narrow and y == height - 1:
                before = self._pointer(before)
            left = (*before, *text)
            right: Line = ()
            if corner and (text or is_apart or y == len(texts) - 1):
                fitting = (
                    one for one in (corner[0], corner[0][-1:]) if _width((*left, *one)) + GAP + self._margin <= width
                )
                right = next(fitting, ())
                corner = corner[bool(right) :]
            found.append(self._across(left, right))
        return tuple(found)

    def _large(self, row: int) -> Line:
        """Return a line of the large word. A fault is drawn in a filled block, anything else on the band."""
        letters = [large(letter) for letter in self.value.word]
        text = " ".join(letter[row] for letter in letters) if 0 <= row < ROWS else ""
        width = max(BLOCK, sum(len(letter[0]) + 1 for letter in letters) + 3)
        style = _CALM.get(self.value.tone, self._style("fill"))
        return (Piece(f"  {text}".ljust(width), (style,)), self._blank(3))

    def _pointer(self, side: Line) -> Line:
        """Return an empty line below the verdict with the key that shows the rest."""
        (blank, styles), *rest = side
        key = Piece(crop(f"  {self.value.more}", len(blank) - 2), styles if rest else self._key_styles())
        return (key, Piece(fit(" More", len(blank) - cells(key.text)), styles), *rest)

    def _key_styles(self) -> tuple[str, ...]:
        return (self._style("band"), Tone.PRESS.value) if self.look.truecolor else (self._style("ink"),)

    def _texts(self, room: int, first: int, most: int) -> tuple[list[Line], bool]:
        """Return at most `most` lines of `room` cells, of which the first has `first`, and whether something is cut.

        The cause, `who` up to a semicolon, gets its lines first; then the next step's first clause; then the rest.
        """
        said, band, ink = self.value, self._style("band"), self._style("ink")
        head: Line = ()
        if said.next:
            head = (Piece(f"{neutral(said.key)} " * bool(said.key), self._key_styles()), Piece("next  ", (ink,)))
        second, indent = said.next or said.since, _width(head)
        cause = shortened(said.who, room, 1, first, ";")
        least = len(shortened(second, room - indent, 1))
        who = shortened(said.who, room, most - (least if len(cause) + least <= most else bool(second)), first, ";")
        if len(who) > most:
            who = [*who[: most - 1], f"{wrap(who[most - 1], max(room - 2, 1))[0]} {ELLIPSIS}"]
        below = shortened(second, room - indent, most - len(who))
        is_cut = len(who) + len(below) > most
        if is_cut:
            pointer = f"press {said.more} to read it" if said.more and said.next else ELLIPSIS  # never half a command
            below = [crop(pointer, room - indent)][: most - len(who)]
        found: list[Line] = [(Piece(one, (ink,)),) for one in who]
        found += [(*((self._blank(indent),) if y else head), Piece(one, (band,))) for y, one in enumerate(below)]
        return found, is_cut or any(one.endswith(ELLIPSIS) for one in (*who, *below))

    def _gauge(self, room: int) -> Line:
        """Return the votes as a bar and in words. To fit, the bar shrinks first, and then the words."""
        votes, longest = self.value.votes, BARS[self.app.size.width >= WIDE]
        text = str(votes or "votes unknown")
        if cells(text) + GAP + LEAST_BAR > room:
            text = re.split("[:,]", text)[0]
        width = max(min(longest, room - cells(text) - GAP), LEAST_BAR)
        if votes and cells(votes.bar(width)) + GAP + cells(text) > room:
            width -= 1  # for the mark
        return self._bar(votes.bar(width) if votes else "·" * min(width, BARS[0]), f"  {text}")

    def _small_gauge(self) -> Line:
        votes = self.value.votes
        text = f" {votes.present}/{votes.expected}  " if votes else " votes?  "
        return self._bar(votes.bar(LEAST_BAR) if votes else "···", text)

    def _bar(self, bar: str, text: str) -> Line:
        band = self._style("band")
        style = _CALM.get(self.value.tone, self._style("ink")) if self.value.votes else band
        return (Piece(bar, (style,)), Piece(text, (band,)))

    def _corner(self) -> list[Line]:
        """Return the texts at the right ends of the lines, each in the first one that has room for it.

        The first line keeps room for the first of them, or at least for its last piece: that is the age of old data.
        """
        said, is_large = self.value, self.form is Form.LARGE
        name = Piece(crop(said.cluster, MOST_NAME), (self._style("ink" if is_large else "band"),))
        if not is_large:
            return [(*self._label(), name, self._blank(GAP), *self._via(), self._now())]
        if said.stale:
            return [(self._now(),), (*self._label(), name)]
        band = (self._style("band"),)
        return [
            (*self._label(), name),
            (Piece(neutral(said.seen), band),),
            (*self._via(), Piece(neutral(said.clock), band)),
        ]

    def _now(self) -> Piece:
        """Return the time of day or, if the data are old, their age."""
        if self.value.stale:
            return Piece(neutral(self.value.seen), (self._style("ink"),))
        return Piece(neutral(self.value.clock.rpartition(" ")[2]), (self._style("band"),))

    def _via(self) -> Line:
        via = self.value.via
        return (Piece(crop(via, MOST_NAME), (self._style("band"),)), self._blank(GAP)) if via else ()

    def _label(self) -> Line:
        said = self.value
        if not said.label:
            return ()
        return (
            Piece(crop(f"▌{said.label}", MOST_NAME), (self._style("band"), said.colour or "white")),
            self._blank(GAP),
        )

    def _across(self, left: Line, right: Line) -> Line:
        """Return a whole line of the band."""
        gap = max(self.app.size.width - _width((*left, *right)) - self._margin, 0)
        return (*left, self._blank(gap), *right, self._blank(self._margin))


def _width(line: Line) -> int:
    return sum(cells(piece.text) for piece in line)


def large(letter: str) -> tuple[str, ...]:
    """Return the rows of a large letter; those of a space if there is no such letter."""
    return LETTERS.get(letter, LETTERS[" "])


def shortened(text: str, width: int, most: int, first: int = 0, signs: str = ";:,") -> list[str]:
    """Return a text in `most` lines, unless its first clause needs more.

    A clause ends at one of `signs`, or before a closing remark in brackets.
    """
    ends, width = [one.start() for one in _CLAUSE_END.finditer(text) if one[2] or one[1] in set(signs)], max(width, 1)
    lines = wrap(text, width, first)
    while len(lines) > max(most, 1) and ends:
        lines = wrap(f"{text[: ends.pop()]} {ELLIPSIS}", width, first)
    return lines
