"""Which lines of a block match: a text or a regular expression, and lines that do not, if that is asked for.

A pattern without capital letters ignores case, and a no-break space counts as a space. A block is searched as a whole
wherever that gives the same answer as looking at each line.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets.logfile import levels
from coroctl_widgets.logfile.lines import end_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

SPECIAL: Final = frozenset(r"\.^$*+?{}[]|()")
ACROSS: Final = re.compile(r"\\[nsWDAZB0-9xuN]|\[\^|\(\?|\$|[*+?}]\+|[\r\n]")
"""Expressions that may match across a line's end, so that searching a whole block could give other results."""
ODD: Final = re.compile(r"\[[^\]]*-|\\[x0-9]")
"""Expressions that may stand for capital letters without containing any."""
SEAM: Final = re.compile(r"(?:: +| {2,})(?=\w)")
"""Where a pattern may span parts that are adjacent only on the screen."""
MOST_SHAPES: Final = 10_000
NO_BREAK: Final = "\xa0".encode()


class Pattern(NamedTuple):
    """What to search for."""

    text: str
    """A regular expression."""
    inverse: bool = False
    """Select the lines that do not match."""
    problems: bool = False
    """Select warnings and errors, whatever `text` is."""


class Display(NamedTuple):
    """How lines appear on the screen. A line matches if it does so as it is written, or as it is shown."""

    show: Callable[[str], str]
    """Returns a line as it is shown. It may drop parts of the line, and put two spaces or ``: `` between the others."""
    reworded: str
    """A regular expression that finds the lines in which `show` changes more. Only these cost time in a search."""
    volatile: str = ""
    """A regular expression for times and counters: parts of such lines that change only numbers on the screen."""
    weigh: Callable[[str], levels.Weight] = levels.weigh


class PatternError(ValueError):
    """The text is not a regular expression. The message is one line."""


class Matcher:
    """A compiled pattern."""

    def __init__(self, pattern: Pattern, display: Display | None = None) -> None:
        """Raises PatternError if the pattern is not a regular expression."""
        self.pattern = pattern
        self.inverse = pattern.inverse
        self._show = display.show if display else str
        self._weigh = display.weigh if display else levels.weigh
        text = pattern.text.replace("\xa0", " ")
        small = not any(letter.isupper() for letter in re.sub(r"\\.", "", text))
        flags = re.IGNORECASE if small else re.NOFLAG
        try:
            self._text = re.compile(text, flags)
            self._bytes = re.compile(text.encode(), flags | re.MULTILINE) if text.isascii() else None
            # On lowercased text, an expression without IGNORECASE is several times as fast.
            self._folded = re.compile(text.encode(), re.MULTILINE) if text.isascii() else None
            shown = [display.reworded] if display else []
            shown += [f"(?i:{SEAM.sub('.*', text)})"] if display and SEAM.search(text) and "(?" not in text else []
            self._differing = [re.compile(one.encode()) for one in shown]
            """Find the lines that may match only as they are shown."""
        except (re.error, RecursionError, OverflowError) as error:
            raise PatternError(f"not a regular expression: {error}") from None
        self._fold = small and not ODD.search(text)
        plain = text.isascii() and not SPECIAL & set(text)
        self.literal = text if plain else ""
        """The pattern if it is plain text, else empty."""
        self._needle = (text.lower() if small else text).encode() if plain else b""
        # What every matching line shows, whatever its numbers are.
        words = max(re.findall(r"\b[A-Za-z][\w-]{3,}", text), key=len, default="") if plain else text
        self._words = re.compile(words if plain or not re.search(r"[\d\\[.$^]", words.replace(".*", "")) else "", flags)
        self._volatile = re.compile(display.volatile if display else "")
        self._has_words: dict[str, bool] = {}
        self._each = pattern.problems or not text.isascii() or bool(ACROSS.search(text))

    def matches(self, line: bytes) -> bool:
        """Return True if the pattern selects this line. The line may have its newline or not."""
        line = line.rstrip(b"\r\n")
        if self.pattern.problems:
            return self._weigh(line.decode("utf-8", "replace")) is not levels.Weight.NORMAL
        found = self._is_in(line) or (_has_no_break(line) and self._is_in(line.replace(NO_BREAK, b" ")))
        if not found and any(one.search(line) for one in self._differing):
            found = self._is_shown(line.decode("utf-8", "replace"))
        return found is not self.inverse

    def _is_shown(self, line: str) -> bool:
        """Showing a line is slow, so lines that differ only in volatile parts share one test for the words."""
        shape = self._volatile.sub("", line)
        if shape not in self._has_words:
            if len(self._has_words) >= MOST_SHAPES:
                self._has_words.clear()
            self._has_words[shape] = self._words.search(self._show(line)) is not None
        return self._has_words[shape] and self._text.search(self._show(line)) is not None

    def _is_in(self, line: bytes) -> bool:
        if self._needle:
            return self._needle in (line.lower() if self._fold else line)
        if self._bytes is not None:
            return self._bytes.search(line) is not None
        return self._text.search(line.decode("utf-8", "replace")) is not None

    def starts(self, block: bytes, base: int) -> Iterator[int]:
        """Yield the offsets of the selected lines in a block of whole lines, which starts at the offset `base`."""
        each = self.inverse or self._each or _has_no_break(block)
        lines = _lines(block, 0, len(block), base) if each else self._candidates(block, base)
        yield from (base + start for start, end in lines if self.matches(block[start:end]))

    def spans(self, text: str) -> list[tuple[int, int]]:
        """Return where a plain text occurs in `text`. Other patterns give nothing, because they may take forever."""
        if not self.literal or self.inverse:
            return []
        return [found.span() for found in self._text.finditer(text.replace("\xa0", " "))]

    def _candidates(self, block: bytes, base: int) -> Iterable[tuple[int, int]]:
        """Return the lines that may match, in their order. They are few, because matches are rare."""
        found = _near(block, base, partial(self._find, block.lower() if self._fold else block))
        shown = [line for one in self._differing for line in _near(block, base, partial(_position, one, block))]
        return sorted({*found, *shown}) if shown else found

    def _find(self, hay: bytes, at: int) -> int:
        if self._needle:
            return hay.find(self._needle, at)
        expression = self._folded if self._fold else self._bytes
        assert expression is not None
        return _position(expression, hay, at)


def _position(expression: re.Pattern[bytes], hay: bytes, at: int) -> int:
    found = expression.search(hay, at)
    return found.start() if found else -1


def _near(block: bytes, base: int, find: Callable[[int], int]) -> Iterator[tuple[int, int]]:
    """Yield the lines around each position that `find` returns. It searches from an offset on, and ends with -1."""
    at = 0
    while at < len(block) and (found := find(at)) >= 0:
        end = block.find(b"\n", found) + 1 or len(block)
        yield from _lines(block, max(block.rfind(b"\n", 0, found) + 1, at), end, base)
        at = end


def _has_no_break(data: bytes) -> bool:
    return NO_BREAK[-1] in data and NO_BREAK in data  # the search for one byte is much faster, and mostly enough


def _lines(block: bytes, start: int, end: int, base: int) -> Iterator[tuple[int, int]]:
    """Yield where the lines of a part of a block start and end."""
    while start < end:
        stop = min(end_of(block, start, base) or end, end)
        yield start, stop
        start = stop
