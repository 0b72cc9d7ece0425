"""Searches a log file in a process of its own (`search_process`), and hands on what that finds. For asyncio's loop.

To cancel a search, its process is ended, whatever it is computing.
"""

from __future__ import annotations

import asyncio
import json
import os
import pickle
import sys
from array import array
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from coroctl_widgets.logfile import search_process
from coroctl_widgets.logfile.search_process import HEADER, Order

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Self

    from coroctl_widgets.logfile.matching import Display, Pattern


class Found(NamedTuple):
    """A report of a search."""

    order: Order
    starts: array[int]
    """Offsets of the matching lines, in the order in which they were found."""
    reached: int
    """Everything between the order's beginning and this offset has been searched."""
    ended: bool
    failed: bool = False
    """The process ended too early: there may be matches that it has not found."""


class Search:
    """Searches an open file for one pattern, or for several that must all match. Orders are run one after the other."""

    def __init__(self, process: asyncio.subprocess.Process, lifeline: int, found: Callable[[Found], object]) -> None:
        """`start` calls this. The process ends when the descriptor `lifeline` is closed."""
        self.pid = process.pid
        self._process = process
        self._lifeline = lifeline
        self._report = found
        self._orders: dict[int, Order] = {}
        self._count = 0
        self._reading = asyncio.create_task(self._read())

    @classmethod
    async def start(
        cls, fd: int, patterns: Iterable[Pattern], found: Callable[[Found], object], display: Display | None = None
    ) -> Self:
        """Start the process on the file with this descriptor, and close the descriptor."""
        inherited, lifeline = os.pipe()
        try:
            process = await asyncio.create_subprocess_exec(
                sys.executable,
                "-I",
                "-c",
                # It imports from where this process does, which may be a zip file.
                f"import sys; sys.path = {sys.path}; from {search_process.__name__} import main; main()",
                str(fd),
                str(inherited),
                pickle.dumps(display).hex(),
                *(json.dumps(pattern) for pattern in patterns),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.DEVNULL,
                pass_fds=(fd, inherited),
            )
        except BaseException:
            os.close(lifeline)
            raise
        finally:
            os.close(fd)
            os.close(inherited)
        return cls(process, lifeline, found)

    @property
    def over(self) -> bool:
        """Whether the process has ended, so that it carries out no more orders."""
        return self._reading.done()

    def ask(self, low: int, high: int, most: int, up: bool) -> None:
        """Search the part from `low` to `high`, after all earlier orders."""
        self._count += 1
        order = self._orders[self._count] = Order(self._count, low, high, most, up)
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps(order).encode() + b"\n")

    async def cancel(self) -> None:
        """End the search. No more results are reported."""
        os.close(self._lifeline)
        self._reading.cancel()
        await asyncio.wait({self._reading})
        await self._process.communicate(b"")

    async def _read(self) -> None:
        stdout = self._process.stdout
        assert stdout is not None
        with suppress(asyncio.IncompleteReadError, ConnectionResetError):
            while True:
                number, reached, count, ended = HEADER.unpack(await stdout.readexactly(HEADER.size))
                starts = array("Q", await stdout.readexactly(count * 8))
                order = self._orders.pop(number) if ended else self._orders[number]
                self._report(Found(order, starts, reached, ended))
        for order in self._orders.values():  # the process ended too early
            self._report(Found(order, array("Q"), order.high if order.up else order.low, True, failed=True))
