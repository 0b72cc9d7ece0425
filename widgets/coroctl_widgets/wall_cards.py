"""Paint the cards of a wall: as large as the room allows, and those with a problem largest. Pure."""

from __future__ import annotations

from functools import lru_cache
from itertools import groupby, zip_longest
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets import band, time_lines
from coroctl_widgets.letters import LETTERS
from coroctl_widgets.line_widget import CURSOR, LINE, STRONG, Piece, Tone, rule
from coroctl_widgets.text import Align, cells, crop, fit, neutral, wrap

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl_widgets.line_widget import Line
    from coroctl_widgets.node_map import Dot

MARGIN, GAP = 2, 2
LARGE, BADGE, BRIEF = 5, 3, 2
"""The lines of a card with a problem, in its three forms, unless its texts need more."""
MOST_REASON: Final = 4
"""The maximum number of lines for a card's reason."""
TALL: Final = 7
"""The lines of a large card where there is room to spare."""
LEAST_SMALL: Final = 4
"""Lines that large cards leave for the small ones."""
LANE: Final = 0.4
"""The share of the width that time lines get."""
GROUP: Final = 16
"""Signs of nodes between two blanks."""


class Card(NamedTuple):
    """One cluster. All texts are untrusted."""

    name: str
    word: str
    tone: Tone
    text: str
    section: str = ""
    """The title under which it is shown small; empty for a problem."""
    next: str = ""
    votes: band.Votes | None = None
    dots: tuple[Dot, ...] = ()
    periods: tuple[time_lines.Period, ...] = ()
    colour: str = ""
    stale: str = ""
    """Says how old the data are, if they are old."""
    brief: str = ""
    """The problem alone, for a single line; empty if `text` says no more."""
    minor: bool = False
    """Whether the problem is too small for large letters."""
    is_critical: bool = False
    now: time_lines.Mark | None = None
    """The last cell of the time line."""


class Room(NamedTuple):
    """What all cards of a wall have in common."""

    width: int
    begin: float
    end: float
    """The period of the time lines, in seconds since 1970."""
    names: int
    """The width of the names' column."""
    block: int
    """The width of the block behind a large name; 0 if there are no large letters."""
    coloured: bool
    """Whether a coloured text can be read on a card's ground."""

    @property
    def lane(self) -> int:
        """The width of a time line."""
        return int(self.width * (LANE if self.width >= band.WIDE else LANE / 2))


def sheet(cards: Sequence[Card], room: Room, height: int, chosen: str | None, key: str) -> list[tuple[Line, ...]]:
    """Return the lines of each card, in the largest forms that fit. `key` opens the card with the name `chosen`."""
    problems, small = [one for one in cards if not one.section], [one for one in cards if one.section]
    titles = len({one.section for one in small})
    forms = [(TALL, 3 * len(small))] if room.block else []
    forms += [(form, min(len(small), LEAST_SMALL)) for form in (LARGE, BADGE, BRIEF)[not room.block :]]
    for form, kept in forms:
        found = [(*_problem(one, room, form, key if one.name == chosen else None), ()) for one in problems]
        left = height - titles - sum(map(len, found))
        if left >= kept:
            break
    lines = max(min(left // max(len(small), 1), 3), 1)
    for section, members in groupby(small, key=lambda one: one.section):
        title: tuple[Line, ...] = (_title(section, room, has_axis=any(one.periods for one in small)),)
        for one in members:
            found.append((*title, *_small(one, room, lines, is_chosen=one.name == chosen)))
            title = ()
    return found


@lru_cache(maxsize=128)
def _problem(card: Card, room: Room, form: int, key: str | None) -> tuple[Line, ...]:
    """Return the name at the left, then the verdict, the reason and the next step."""
    is_large = form >= LARGE and not card.minor
    ground, ink, fill = (f"{part}-{card.tone.value}" for part in ("band", "ink", "fill"))
    side = room.block if is_large else max(band.LONGEST_BADGE, room.names + 1) + MARGIN
    width = room.width - side - GAP - MARGIN
    name = Piece(f"▌{crop(card.name, band.MOST_NAME)}", (ink, card.colour) if card.colour and room.coloured else (ink,))
    badge = Piece(f" {card.word} ", (fill,))
    press = (ground, Tone.PRESS.value) if room.coloured else (ink,)
    hint = (Piece(key, press), Piece(" open", (ground,))) if key else ()
    reasons = _reason(card, width, 1 if form == BRIEF else MOST_REASON)
    steps = wrap(card.next, max(width - len("next  "), 2))
    rows: list[tuple[Line, Line]] = [((Piece(one, (ink,)),), ()) for one in reasons]
    rows += [((Piece("      " if at else "next  ", (ink,)), Piece(one, (ground,))), ()) for at, one in enumerate(steps)]
    if (form > BRIEF and card.votes) or card.stale:
        rows.append((_votes(card, width - len("Enter open") - GAP, ink, ground), hint))
    if is_large:
        space: list[tuple[Line, Line]] = [((), ())] * (form == TALL)
        rows = [*space, ((name, Piece(" " * GAP, (ground,)), badge), ()), *rows, *space]
        lane = _on(ground, _lane(card, room), plain=not room.coloured)
        dots = _on(ground, _dots(card, width - room.lane - GAP), plain=not room.coloured)
        rows.append((dots, lane))
        letters = _large(card.name, side - 2 * MARGIN)
        heads = [Piece(f" {one}", (fill,)) for one in [""] * ((len(rows) - band.ROWS) // 2) + letters]
    else:
        heads = [name, badge]
    behind = (fill if is_large else ground,)
    bar = Piece(" ", behind) if key is None else Piece("▌", (Tone.PRESS.value,))
    found = []
    for head, row in zip_longest(heads, rows):
        start = (bar, *[Piece(" ", behind)] * (not is_large), *filter(None, [head]))
        start += (Piece(" " * (side - _width(start)), behind), Piece(" " * GAP, (ground,)))
        left, right = row or ((), ())
        found.append(_across((*start, *left), right, room.width, ground))
    return tuple(found)


def _reason(card: Card, width: int, most: int) -> list[str]:
    """Return the text in at most so many lines. If it is too long, the problem itself matters most."""
    if len(lines := wrap(card.text, width)) > most:
        lines = wrap(card.brief or card.text, width)
    return [*lines[: most - 1], crop(" ".join(lines[most - 1 :]), width)] if len(lines) > most else lines or [""]


def _large(name: str, width: int) -> list[str]:
    """Return the rows of a name: in large letters if there are such, and they fit."""
    rows = [" ".join(band.large(letter)[row] for letter in name.upper()) for row in range(band.ROWS)]
    return rows if {*name.upper()} <= LETTERS.keys() and len(rows[0]) <= width else ["", crop(name, width), ""]


def _votes(card: Card, width: int, ink: str, ground: str) -> Line:
    """Return the votes or, if the data are old, their age."""
    if card.stale or card.votes is None:
        return (Piece(crop(card.stale, width), (ink,)),)
    bar, text = f"{card.votes.bar(band.BARS[0])}  ", str(card.votes)
    return (Piece(bar if cells(bar + text) <= width else "", (ink,)), Piece(crop(text, width), (ground,)))


@lru_cache(maxsize=256)
def _small(card: Card, room: Room, lines: int, *, is_chosen: bool) -> tuple[Line, ...]:
    """Return the name, what is served and the time line; below them, or between them, the nodes."""
    row = (CURSOR,) * is_chosen
    name = Piece(fit(card.name, room.names, Align.NAME) + " " * GAP, (STRONG, *filter(None, [card.colour])))
    head = (Piece("▌   " if is_chosen else "    ", (Tone.PRESS.value,)), name)
    width = room.width - _width(head) - MARGIN
    free = width - room.lane - GAP
    dots = _dots(card, min(free // 3, GROUP)) if lines == 1 else ()
    text = fit(card.text, free - min(free // 3, GROUP) * bool(dots) - 1)
    style = (card.tone.value,) if card.tone is Tone.DIM else ()
    found = [_across((*head, Piece(f"{text} ", style), *dots), _lane(card, room), room.width)]
    if lines > 1:
        dots, votes = _dots(card, width), str(card.votes or "")
        fitting = (one for one in (votes, votes.partition(":")[0]) if _width(dots) + GAP + len(one) <= width)
        right = (Piece(next(fitting, ""), (Tone.DIM.value,)),)
        found.append(_across((Piece(" " * _width(head)), *dots), right, room.width))
    found[0] = tuple(Piece(text, (*styles, *row)) for text, styles in found[0])
    return (*found, ()) if lines > len(found) else tuple(found)


def _dots(card: Card, width: int) -> Line:
    """Return a sign for each node or, if they do not fit, the number of nodes with each sign."""
    dots = card.dots
    found = [Piece(" " * (at > 0 and at % GROUP == 0) + one.sign, (one.tone.value,)) for at, one in enumerate(dots)]
    if _width(found) > width:
        signs = [(one.sign, one.tone) for one in dots]
        found = [Piece(f"{signs.count(one)}{one[0]} ", (one[1].value,)) for one in dict.fromkeys(signs)]
    return tuple(found) if _width(found) <= width else ()


def _lane(card: Card, room: Room) -> Line:
    return _time_line(time_lines.Lane("", card.periods, now=card.now), room, 1)[1:]


def _title(section: str, room: Room, *, has_axis: bool) -> Line:
    axis = _time_line(time_lines.Lane(""), room, 0)[1:] if has_axis else ()
    axis = (Piece("─", (LINE,)), *axis[1:]) if axis else ()  # in place of the blank after the missing title
    return (Piece(" " * MARGIN), *rule(section, (), room.width - 2 * MARGIN - _width(axis)), *axis)


def _time_line(lane: time_lines.Lane, room: Room, y: int) -> Line:
    """Return the axis (line 0) or the lane (line 1) of a time line without a name."""
    unseen = time_lines.Lane("", now=time_lines.Mark.WELL)  # gives every time line the last cell, and so one scale
    value = time_lines.Timeline("", room.begin, room.end, (lane, unseen))
    return time_lines.painted(value, y, room.lane + time_lines.INDENT + GAP)


def _on(ground: str, line: Line, *, plain: bool = False) -> Line:
    return tuple(Piece(text, (ground,) if plain else (ground, *styles)) for text, styles in line)


def _across(left: Line, right: Line, width: int, *ground: str) -> Line:
    gap = Piece(" " * (width - _width((*left, *right)) - MARGIN), ground)
    return (*left, gap, *right, Piece(" " * MARGIN, ground))


def _width(line: Sequence[Piece]) -> int:
    return sum(cells(piece.text) for piece in line)


def block_of(cards: Sequence[Card], most: int = band.BLOCK) -> int:
    """Return the width of a block in which each of the large names fits."""
    names = (_large(one.name, most - 2 * MARGIN)[1] for one in cards if not (one.section or one.minor))
    return max([band.MOST_NAME, *map(cells, names)]) + 2 * MARGIN


def names_of(cards: Sequence[Card]) -> int:
    return min(max((cells(neutral(one.name)) for one in cards), default=0), band.MOST_NAME)
