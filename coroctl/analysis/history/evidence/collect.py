"""Reduce the lines of a log to clues and boots, in bounded memory. Pure."""

from __future__ import annotations

import re
from collections import deque
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from coroctl.analysis.history.incidents.values import Clue
from coroctl.analysis.history.lines.entries import Entry, EntryParser, event_of
from coroctl.analysis.history.lines.explain import MOST, as_logged, explain
from coroctl_widgets.logfile import times

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Mapping

MOST_CLUES: Final = 100_000
"""Of a log with more clues, the last ones are kept."""
LONGEST_LINE: Final = 16_384
"""In characters. An entry of the journal as JSON has about 1000."""
FOLD_S: Final = 60
"""Repeated lines become one clue for each minute of the clock, so two copies of a log are folded alike."""
FLOODS: Final = frozenset({
    "retransmits", "wrong-key", "packet-not-decrypted", "packet-rejected", "foreign-message", "pmxcfs-send-retry",
    "pmxcfs-group-failed", "connection-denied", "disk-error", "disk-full", "pve-no-quorum",
})  # fmt: skip
"""Messages that come many times a second, mixed with others. Any other is folded only with the clue before it."""
COUNTERS: Final = frozenset({"sequence", "port", "size", "count", "sector"})
"""Fields in which the lines of a flood differ."""
DISORDER_S: Final = 5.0
"""If time goes back by more than this, and no clock was set, another excerpt begins."""
EARLY_S: Final = 3.0
"""syslog may write lines of a new boot for this long before the kernel's first line."""

_BOOT_MARK: Final = re.compile(r"[\s>]*-- (?:Boot [0-9a-f]{32}|Reboot) --")
_FULL_TIME: Final = r"\w{3} \d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)? [\w+-]+"
_LISTED_BOOT: Final = re.compile(rf"\s*-?\d+ [0-9a-f]{{32}} ({_FULL_TIME})[\s—-]+({_FULL_TIME})")
"""A line of `journalctl --list-boots`."""
_KERNEL_STARTS: Final = re.compile(r"(?:\[ *0\.0+\] )?(?:Linux version \d|Command line: )")
_REPEATED: Final = re.compile(r"(?:last )?message repeated (\d{1,9}) times?(?:: \[ ?(.*)\])?$")


class Span(NamedTuple):
    """A period in which a host wrote its system log without a reboot."""

    first: float
    last: float
    begins_with_boot: bool = False


class Found:
    """A clue, with the time of the last line that it stands for."""

    __slots__ = ("clue", "key", "last")

    def __init__(self, clue: Clue, key: Hashable) -> None:
        self.clue, self.key, self.last = clue, key, clue.at


class Excerpt:
    """Consecutive lines of one host."""

    def __init__(self, host: str, at: float) -> None:
        self.host = host
        """Empty if the lines do not name it."""
        self.first = self.last = at
        self.found: deque[Found] = deque()
        self.spans: list[Span] = []
        self._floods: dict[Hashable, Found] = {}
        self._boot = ""
        self._span: tuple[float, bool] | None = None
        """When the current span began, and whether with a boot; None until a line of the system log is seen."""
        self._pause = (at, at)
        """The lines before and after the last long silence."""

    def note_time(self, entry: Entry, *, after_mark: bool) -> None:
        """Extend the current span to this line, or begin the next one if the host has booted."""
        at = entry.at
        if at - self.last > EARLY_S:
            self._pause = (self.last, at)
        if after_mark or (entry.boot != self._boot and self._boot and entry.boot):
            self._booted(self.last, at)
        elif entry.program == "kernel" and _KERNEL_STARTS.match(entry.message) and not self._is_booting(at):
            self._booted(*(self._pause if at - self._pause[1] <= EARLY_S else (self.last, at)))
        elif self._span is None and entry.is_system:
            self._span = (at, False)
        self.last, self._boot = at, entry.boot or self._boot

    def _is_booting(self, at: float) -> bool:
        return self._span is not None and self._span[1] and 0 <= at - self._span[0] <= EARLY_S

    def _booted(self, last: float, first: float) -> None:
        if self._span is not None and self._span[0] != first:
            self.spans.append(Span(self._span[0], last, self._span[1]))
        self._span = (first, True)

    def all_spans(self) -> list[Span]:
        return [*self.spans, *([Span(self._span[0], self.last, self._span[1])] if self._span else [])]

    def add(self, clue: Clue, key: Hashable) -> bool:
        """Add a clue. Returns False if it was folded into an earlier one."""
        is_flood = clue.code in FLOODS
        same = self._floods.get(key) if is_flood else self.found[-1] if self.found else None
        if same is not None and same.key == key and same.clue.at // FOLD_S == clue.at // FOLD_S:
            same.clue, same.last = same.clue._replace(repeats=same.clue.repeats + clue.repeats), clue.at
            return False
        self.found.append(Found(clue, key))
        if is_flood:
            if len(self._floods) > MOST_CLUES // 100:
                self._floods.clear()
            self._floods[key] = self.found[-1]
        return True


class Collector:
    """Takes the lines of one log, oldest first. The log may have several hosts."""

    def __init__(self, newest: float, node: str = "", period: tuple[float, float] = (0.0, float("inf"))) -> None:
        """`node` replaces the hosts that the lines name. Only clues in `period` are kept. `newest`: see EntryParser."""
        self.excerpts: list[Excerpt] = []
        self.listed: list[Span] = []
        """The boots that `journalctl --list-boots` has listed, without naming the host."""
        self.timed = 0
        """The number of lines with a time."""
        self.known = 0
        """The number of those that coroctl understands."""
        self.dropped = 0
        """The number of early clues that exceeded MOST_CLUES."""
        self._parse = EntryParser(newest).parse
        self._node, self._period = node, period
        self._current: dict[str, Excerpt] = {}
        self._kept: deque[Excerpt] = deque()
        """For each clue that is kept, the excerpt that has it."""
        self._after_mark = False
        self._message = ""

    def take(self, lines: Iterable[str]) -> None:
        for line in lines:
            line = as_logged(line)[:LONGEST_LINE].rstrip()
            if (entry := self._parse(line)) is not None:
                self._take(entry)
            elif _BOOT_MARK.match(line):
                self._after_mark = True
            elif listed := _LISTED_BOOT.match(line):
                first, last = (times.typed(text, 0, 0) for text in listed.groups())
                if first is not None and last is not None:
                    self.listed.append(Span(first, last, begins_with_boot=True))

    def spans(self) -> list[Span]:
        """Return the spans of a log that has a single host."""
        return [*self.listed, *(span for excerpt in self.excerpts for span in excerpt.all_spans())]

    def _take(self, entry: Entry) -> None:
        self.timed += 1
        message, repeats = entry.message, 1
        if "message repeated" in message and (repeated := _REPEATED.match(message)):
            message, repeats = (repeated[2] or self._message).strip(), int(repeated[1])
        self._message = message
        event = event_of(entry)
        known = _explained(message[:MOST]) if event is None else (*event, key_of(*event))
        excerpt = self._excerpt(entry, known[0] if known else "")
        excerpt.note_time(entry, after_mark=self._after_mark)
        self._after_mark = False
        self.known += known is not None
        if known is None or not self._period[0] <= entry.at <= self._period[1]:
            return
        code, fields, key = known
        clue = Clue(entry.at, excerpt.host, code, fields, entry.line[:MOST], event is not None, repeats, entry.level)
        if excerpt.add(clue, key):
            self._kept.append(excerpt)
            if len(self._kept) > MOST_CLUES:
                self._kept.popleft().found.popleft()
                self.dropped += 1

    def _excerpt(self, entry: Entry, code: str) -> Excerpt:
        host = self._node or short_name(entry.host)
        excerpt = self._current.get(host)
        if excerpt is not None and entry.at < excerpt.last - DISORDER_S and len(self.excerpts) < MOST_CLUES // 100:
            is_explained = self._after_mark or code.startswith("clock-")
            excerpt = excerpt if is_explained else None
        if excerpt is None:
            excerpt = self._current[host] = Excerpt(host, entry.at)
            self.excerpts.append(excerpt)
        return excerpt


@lru_cache(maxsize=256)
def short_name(host: str) -> str:
    """Return a host's name without its domain; empty for a name that any host may have."""
    name = host if re.fullmatch(r"[\d.]+", host) else host.partition(".")[0]
    return "" if name in ("localhost", "-") else name


@lru_cache(maxsize=4096)
def _explained(message: str) -> tuple[str, Mapping[str, str], Hashable] | None:
    found = explain(message)
    return found and (found.id, found.values, key_of(found.id, found.values))


def key_of(code: str, fields: Mapping[str, Any]) -> Hashable:
    """Return what two lines have in common if they say the same."""
    ignored = COUNTERS if code in FLOODS else ()
    return (code, *(f"{name}={value}" for name, value in fields.items() if name not in ignored))
