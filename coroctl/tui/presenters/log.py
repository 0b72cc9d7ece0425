"""Shorten and weigh log lines. Pure. The search process imports this module, so it avoids Textual."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.lines.readable import readable, severity
from coroctl.catalogue.row import Severity
from coroctl.model import NodeId
from coroctl.words import exact
from coroctl_widgets.logfile.levels import Weight, weigh
from coroctl_widgets.text import Align, fit

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

LEAST_NAME, MOST_NAME = 5, 16
"""Cells for the names of nodes."""
TIME: Final = len("12-31 23:59:59")
REWORDED: Final = (
    r"\.\d{3}[+-]\d\d:\d\d [a-z]+ \S+ \d+ [a-z]",
    r"\d{4}-[\dT:.+-]+| \d+ (?=[a-z-]+(?: [\w-]+=|$))|(?:_ms|request|ring|tenure|configuration)=[\d./]+",
)
"""Finds corolistener's own lines, whose sentences have words that the file lacks, and their times and counters."""
AHEAD_S: Final = 5.0
MOST_TEXT: Final = 1000
_MARK: Final = re.compile(r"(?:\S+ +\| )?-- .* --")
"""journalctl puts remarks of its own between the entries, such as ``-- No entries --``."""
_ROUTINE: Final = re.compile(r"PMTUD link change for|Global data MTU changed|Resetting MTU for link|\) best link: ")
"""What knet logs at every change of a link. Only the log screen shows it."""
_HOST: Final = re.compile(r"\b(?:host|link|rx|heartbeat): host: (\d+)(?: link: (\d+))?(?= is | has )")
_WEIGHTS: Final = {Severity.CRITICAL: Weight.BAD, Severity.WARNING: Weight.WARN}


class Logged(NamedTuple):
    at: float | None
    who: str
    text: str
    weight: Weight
    place: float
    """The time by which it is sorted. A clock that is ahead does not keep a node's lines at the end."""

    @property
    def is_problem(self) -> bool:
        return self.weight is not Weight.NORMAL


def weight(line: str, names: Mapping[NodeId, str], now: float) -> Weight:
    """Return whether a line is a problem. Its words decide only if nothing else is known of it."""
    if line.endswith(" ---") and " did not send its log: " in line:
        return Weight.WARN
    found = severity(line, names, now)
    return weigh(line) if found is None else _WEIGHTS.get(found, Weight.NORMAL)


def logged(lines: Iterable[str], names: Mapping[NodeId, str], now: float) -> Iterator[Logged]:
    """Yield lines that have just arrived. One without a time stays behind the line before it."""
    place = now
    for line in (one[:MOST_TEXT] for one in lines if not (_MARK.fullmatch(one) or _ROUTINE.search(one))):
        parts = readable(line, names, now)
        place = place if parts.at is None else min(parts.at, now + AHEAD_S)
        text = parts.text.removeprefix(f"--- {parts.who} ").removesuffix(" ---")
        text = _HOST.sub(lambda found: _named(found, names), text)
        yield Logged(parts.at, parts.who, text, weight(line, names, now), place)


def _named(host: re.Match[str], names: Mapping[NodeId, str]) -> str:
    return f"link {host[2]} to " * bool(host[2]) + names.get(NodeId(int(host[1])), f"node {host[1]}")


def newest(lines: Iterable[Logged], most: int) -> tuple[Logged, ...]:
    """Return the newest lines by time, behind as many earlier problems: a talkative node displaces none of them."""
    distinct = {(int(one.place), one.who, one.text): one for one in lines}  # knet repeats itself
    found = sorted(distinct.values(), key=lambda one: one.place)
    return (*[one for one in found[:-most] if one.is_problem][-most:], *found[-most:])


class Brief:
    """Returns a line as its time, its node and a sentence. It can be pickled."""

    def __init__(self, now: float) -> None:
        self.now = now
        self.names: Mapping[NodeId, str] = {}

    def weigh(self, line: str) -> Weight:
        return weight(line, self.names, self.now)

    def __call__(self, line: str) -> str:
        parts = readable(line, self.names, self.now)
        when = "" if parts.at is None else exact(parts.at, self.now)
        width = min(max([LEAST_NAME, *map(len, self.names.values())]), MOST_NAME)
        return f"{when:<{TIME}}  {fit(parts.who, width, Align.NAME)}  {parts.text}"
