"""A client that writes numbered rows through the cluster address, and remembers which of them were acknowledged."""

from __future__ import annotations

import contextlib
import itertools
import os
import select
import subprocess
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import TYPE_CHECKING, NamedTuple

from coroctl.lab.host.run import until
from tests.checker.recorder import now_us

if TYPE_CHECKING:
    from tests.checker.client import Client

PAUSE_S = 0.02
RECONNECT_S = 0.2
ANSWER_S = 3
"""A session that is silent for longer is given up: a server that lost power closes no connection."""


class Row(NamedTuple):
    """A row that the server on ``node`` has committed."""

    number: int
    node: str
    moment: int


class Writer:
    """Writes from ``with`` until `stop`. No number is sent twice, so a retry cannot hide a lost row."""

    def __init__(self, client: Client) -> None:
        self.acknowledged: list[Row] = []
        self._command = client.session()
        self._numbers = itertools.count(1)
        self._stop = Event()
        self._thread = ThreadPoolExecutor(max_workers=1)

    def __enter__(self) -> Writer:
        self._writing = self._thread.submit(self._write)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._stop.set()
        self._thread.shutdown()
        self._writing.result()

    def wait_rows(self, *, not_on: str = "", count: int = 10, timeout_s: float = 120) -> str:
        """Wait until one node other than ``not_on`` has acknowledged so many more rows in a row. Return that node."""
        known = len(self.acknowledged)

        def written() -> str | None:
            last = [row.node for row in self.acknowledged[known:][-count:]]
            return last[0] if len(last) == count and set(last) == {last[0]} - {not_on} else None

        return until(written, timeout_s, f"{count} rows to be written" + (f", and not on {not_on}" if not_on else ""))

    def _write(self) -> None:
        while not self._stop.wait(RECONNECT_S):
            pipe = subprocess.PIPE
            with subprocess.Popen(self._command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL) as session:
                with contextlib.suppress(BrokenPipeError):
                    while not self._stop.wait(PAUSE_S) and self._insert(session):
                        pass
                session.kill()

    def _insert(self, session: subprocess.Popen[bytes]) -> bool:
        """Write one row. The session ends at the first error, so the answer to SELECT acknowledges the INSERT."""
        assert session.stdin
        assert session.stdout
        number = next(self._numbers)
        os.write(session.stdin.fileno(), b"INSERT INTO numbers VALUES (%d); SELECT node();\n" % number)
        answered = select.select([session.stdout], [], [], ANSWER_S)[0]
        node = session.stdout.readline().decode().strip() if answered else ""
        if node:
            self.acknowledged.append(Row(number, node, now_us()))
        return bool(node)
