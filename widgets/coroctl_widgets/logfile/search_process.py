"""The process that searches a log file. Standard input tells it where.

Its arguments are FD LIFELINE DISPLAY PATTERN...; DISPLAY is pickled, in hexadecimal.

It is a process of its own, because a regular expression may take forever, and a thread that evaluates one cannot be
ended and stops all others. It reads a file that is already open, and ends when its stdin is closed.
"""

from __future__ import annotations

import fcntl
import json
import os
import pickle
import struct
import sys
from array import array
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets.logfile.lines import end_of, start_of
from coroctl_widgets.logfile.matching import Matcher, Pattern

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl_widgets.logfile.lines import Bytes

ALL: Final = sys.maxsize
CHUNK: Final = 1024 * 1024
"""Bytes that are searched between two reports."""
HEADER: Final = struct.Struct("=QQI?")
"""A report: the order's number, the offset reached, how many offsets follow (8 bytes each), whether it is the last."""


class Order(NamedTuple):
    """What to search: from `low` to `high` or, if `up`, backwards from `high`, until `most` lines are found."""

    number: int
    low: int
    high: int
    most: int
    up: bool


class _Seen:
    """The inherited file, always with its current size."""

    def __init__(self, fd: int) -> None:
        self._fd = fd

    @property
    def size(self) -> int:
        return os.fstat(self._fd).st_size

    def read(self, offset: int, count: int) -> bytes:
        return os.pread(self._fd, max(0, count), offset)


def main() -> int:
    """Carry out the orders on standard input, one JSON list per line."""
    end_with(int(sys.argv[2]))
    file = _Seen(int(sys.argv[1]))
    display = pickle.loads(bytes.fromhex(sys.argv[3]))  # noqa: S301 - from the parent process
    matchers = [Matcher(Pattern(*json.loads(word)), display) for word in sys.argv[4:]]
    try:
        for line in sys.stdin:
            order = Order(*json.loads(line))
            for reached, found, ended in search(file, matchers, order):
                sys.stdout.buffer.write(HEADER.pack(order.number, reached, len(found), ended) + found.tobytes())
                sys.stdout.buffer.flush()
    except (BrokenPipeError, KeyboardInterrupt):
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # the reader of stdout has gone: let Python's last flush succeed
    return 0


def end_with(lifeline: int) -> None:
    """Make the kernel end this process when the pipe's other end is closed: Python could not do it while it matches."""
    fcntl.fcntl(lifeline, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC | os.O_NONBLOCK)  # SIGIO ends the process by default
    with suppress(BlockingIOError):
        if not os.read(lifeline, 1):
            sys.exit(0)  # the other end is closed already


def search(file: Bytes, matchers: list[Matcher], order: Order) -> Iterator[tuple[int, array[int], bool]]:
    """Yield for each block how far the search is, the offsets of matching lines in its order, and whether it ends."""
    low, high, left = order.low, order.high, order.most
    while True:
        if order.up:
            reached = max(low, start_of(file, max(low, high - CHUNK)))
            found = _found(file, matchers, reached, high)
            found.reverse()
            high = reached
        else:
            reached = start_of(file, low + CHUNK) if low + CHUNK < high else high
            found = _found(file, matchers, low, reached)
            low = reached
        del found[left:]
        left -= len(found)
        ended = low >= high or left == 0
        yield reached, found, ended
        if ended:
            return


def hits(file: Bytes, matcher: Matcher, low: int, high: int, most: int = ALL, up: bool = False) -> Iterator[int]:
    """Yield the offsets of matching lines: a search in the caller's own process."""
    for _, found, _ in search(file, [matcher], Order(0, low, high, most, up)):
        yield from found


def _found(file: Bytes, matchers: list[Matcher], low: int, high: int) -> array[int]:
    """Return the offsets of the lines that all matchers select."""
    block = file.read(low, high - low)
    first, *others = matchers
    found = array("Q", first.starts(block, low))
    for other in others:
        found = array("Q", (at for at in found if other.matches(block[at - low : end_of(block, at - low, low)])))
    return found
