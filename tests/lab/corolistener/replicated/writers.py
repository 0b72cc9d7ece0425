"""Clients that write numbered rows: one through the virtual IP, and one straight to each node.

The latter get past the dead-man switch, so they would find a second server that acknowledges commits.
"""

from __future__ import annotations

import contextlib
import itertools
import subprocess
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import TYPE_CHECKING, NamedTuple

from coroctl.lab.host.run import until
from tests.checker.recorder import now_us
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.checker.client import Client
    from tests.lab.lab import Lab

PAUSE_S = 0.03
RETRY_S = 0.2
_PATIENCE = "keepalives_idle=1&keepalives_interval=1&tcp_user_timeout=1500"
"""A session ends when its host is gone. It waits for a frozen one, whose late answer is of interest."""
_INSERT = """\
INSERT INTO numbers VALUES ({}) RETURNING node(), left(pg_walfile_name(pg_current_wal_lsn()), 8);
\\echo :ERROR
"""


class Row(NamedTuple):
    """An acknowledged commit."""

    number: int
    node: str
    timeline: int
    sent_us: int
    acknowledged_us: int
    through_virtual_ip: bool


def overlaps(rows: list[Row]) -> list[tuple[Row, Row]]:
    """Return pairs of commits that show two servers at once.

    The first of a pair was acknowledged by the second's successor, and before the second was even sent; or by another
    node on the same timeline.
    """
    first: dict[int, Row] = {}
    for row in sorted(rows, key=lambda row: row.acknowledged_us):
        first.setdefault(row.timeline, row)
    return [
        (opening, row)
        for row in rows
        for opening in first.values()
        if (opening.timeline > row.timeline and opening.acknowledged_us < row.sent_us)
        or (opening.timeline == row.timeline and opening.node != row.node)
    ]


class Writers:
    """They write inside ``with``. No number is sent twice, so a retry cannot hide a lost row."""

    def __init__(self, lab: Lab, client: Client, first_number: int = 1) -> None:
        self.rows: list[Row] = []
        self._virtual_ip = lab.plan.cloud_ip
        self._addresses = [self._virtual_ip, *(node.addresses[0] for node in lab.plan.hosts)]
        self._session = client.session()
        self._numbers = itertools.count(first_number)
        self._stop = Event()
        self._sessions: dict[str, subprocess.Popen[str]] = {}
        self._threads = ThreadPoolExecutor(max_workers=len(self._addresses))

    def __enter__(self) -> Writers:
        self._writing = [self._threads.submit(self._write, address) for address in self._addresses]
        return self

    def __exit__(self, *_: object) -> None:
        """An overlap is a violation even if the test has failed before it could ask."""
        try:
            self._end()
        finally:
            self.must_not_overlap()

    def must_not_overlap(self) -> None:
        pairs = overlaps(list(self.rows))
        must_hold(not pairs, f"two servers at once: {pairs[:5]}")

    def _end(self) -> None:
        self._stop.set()

        def ended() -> bool:
            for session in tuple(self._sessions.values()):
                session.kill()
            return all(one.done() for one in self._writing)

        until(ended, 30, "the writers to end")
        self._threads.shutdown()
        for one in self._writing:
            one.result()

    def wait_rows(self, *, not_on: str = "", count: int = 3, timeout_s: float = 180) -> Row:
        """Wait for so many new commits through the virtual IP, by a node other than `not_on`. Return the first."""
        known, since_us = len(self.rows), now_us()

        def written() -> Row | None:
            new = [row for row in self.rows[known:] if row.through_virtual_ip and row.sent_us > since_us]
            new = [row for row in new if row.node != not_on]
            return new[0] if len(new) >= count else None

        return until(written, timeout_s, "commits" + (f" on another node than {not_on}" if not_on else ""))

    def _write(self, address: str) -> None:
        *words, url = (word for word in self._session if "ON_ERROR_STOP" not in word)
        command = [*words, f"{url.replace(self._virtual_ip, address)}&{_PATIENCE}"]
        pipe, direct = subprocess.PIPE, address != self._virtual_ip
        while not self._stop.wait(RETRY_S * (5 if direct else 1)):
            with (
                contextlib.suppress(BrokenPipeError),
                subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True) as session,
            ):
                self._sessions[address] = session
                while (pause_s := self._insert(session, direct=direct)) and not self._stop.wait(pause_s):
                    pass

    def _insert(self, session: subprocess.Popen[str], *, direct: bool) -> float:
        """Try to write one row. Return the pause before the next one, or 0 if the session is of no more use."""
        assert session.stdin
        assert session.stdout
        number, sent_us = next(self._numbers), now_us()
        print(_INSERT.format(number), end="", file=session.stdin, flush=True)
        line = session.stdout.readline().strip()
        if line == "true":  # a standby has refused
            return RETRY_S if direct else 0
        if not line or session.stdout.readline().strip() != "false":
            return 0
        node, timeline = line.split("|")
        self.rows.append(Row(number, node, int(timeline, 16), sent_us, now_us(), not direct))
        return PAUSE_S
