"""One virtual time for a test's loop and for the clients on its threads, so that no real timeout decides a result.

Time passes only while every thread waits on this clock. However long a step takes on a busy host, it takes no virtual
time. pytest's own timeout ends a test that hangs.
"""

from __future__ import annotations

import asyncio
import math
import select
import threading
from concurrent.futures import Future
from contextlib import contextmanager

import pytest

from coroctl.sources.corolistener.client import Clock


class Patient(Clock):
    """The clock of a client that waits for an answer as long as it takes."""

    def now(self):
        return 0.0

    def receive(self, connection, most, seconds):
        return super().receive(connection, most, 0 if seconds == 0 else None)


class VirtualTime(Clock):
    """A clock for clients. `elapsed` returns the virtual seconds that have passed; by default, time stands still."""

    def __init__(self, elapsed=lambda: 0.0):
        self._elapsed = elapsed
        self._start = asyncio.get_running_loop().time() - elapsed()
        self._changed = threading.Condition()
        self._running = 0
        """How many threads have neither ended nor wait on this clock."""
        self._waiting = {}
        """Maps the event that wakes a thread to the file descriptors and the time that it waits for."""
        self._is_over = False

    @contextmanager
    def on_the_loop(self):
        """Give the running loop this time, and count the threads of `asyncio.to_thread`."""
        loop = asyncio.get_running_loop()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(loop, "time", self.now)
            patch.setattr(loop, "run_in_executor", self._on_a_thread)
            try:
                yield self
            finally:
                self._is_over = True
                self.let_threads_work()

    def let_threads_work(self):
        """Wake each thread whose wait is over, and return when all have ended or wait again. Call it on the loop."""
        with self._changed:
            while True:
                self._changed.wait_for(lambda: not self._running)
                woken = next((one for one, wanted in self._waiting.items() if self._is_due(*wanted)), None)
                if woken is None:
                    return
                del self._waiting[woken]
                self._running += 1
                woken.set()

    def now(self):
        return self._start + self._elapsed()

    def wait(self, fds, seconds):
        woken = threading.Event()
        with self._changed:
            self._waiting[woken] = (fds, self.now() + seconds)
            self._pause()
        woken.wait()
        assert not self._is_over, "the test has ended"

    def receive(self, connection, most, seconds):
        if seconds != 0:
            self.wait([connection.fileno()], math.inf if seconds is None else seconds)
            if not _is_readable([connection.fileno()]):
                raise TimeoutError
        return super().receive(connection, most, 0)

    def _is_due(self, fds, until):
        return self._is_over or self.now() >= until or _is_readable(fds)

    def _on_a_thread(self, _executor, function, *arguments):
        future = Future()
        future.set_running_or_notify_cancel()
        awaitable = asyncio.wrap_future(future)

        def work():
            try:
                future.set_result(function(*arguments))
            except BaseException as error:  # noqa: BLE001 - whoever awaits the result gets it
                future.set_exception(error)
            finally:
                with self._changed:
                    self._pause()

        with self._changed:
            self._running += 1
            threading.Thread(target=work, daemon=True).start()
            self._changed.wait_for(lambda: not self._running)
        return awaitable

    def _pause(self):
        self._running -= 1
        self._changed.notify()


def _is_readable(fds):
    return bool(fds and select.select(fds, [], [], 0)[0])
