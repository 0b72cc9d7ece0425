"""Runs on a lab node for `tests.bench`: the console on a pty, by default of 120x40, watched from outside of it.

``frame`` prints the seconds to the first frame. ``live`` prints what the console costs while nothing
happens, then, for each node that leaves, the time from corosync's callback here to the screen there.
``tree FOLDER COLUMNSxLINES`` prints samples of what the console of the sources in that folder costs.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import pty
import select
import signal
import struct
import subprocess
import sys
import termios
import time
from collections import defaultdict
from pathlib import Path
from typing import TYPE_CHECKING

import pyte

from pycorosync.corotypes import Track
from pycorosync.quorum import NodelistNotification, Quorum

if TYPE_CHECKING:
    from collections.abc import Sequence

SETTLE_S, QUIET_S, DEADLINE_S = 8.0, 20.0, 60.0
FIRST_FRAME = b"Help"
"""The first frame is taken as drawn when this word of its last line arrives."""
FIRST_VERDICT = "★".encode()
"""The master's sign. Unlike the words for the roles, it is the same in every release."""
STARTS, STARTED_S, IDLE_S, DRAWN_S = 3, 12.0, 5.0, 0.12
DOWN, UP = b"\x1b[B", b"\x1b[A"


class OnAPty:
    """The console, and what it writes."""

    def __init__(self, command: Sequence[str] = ("coroctl", "console"), size: str = "120x40") -> None:
        self.begin = time.monotonic()
        self.written: list[tuple[float, bytes]] = []
        self.columns, self.lines = map(int, size.split("x"))
        self.master, slave = pty.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", self.lines, self.columns, 0, 0))
        environment = os.environ | {"TERM": "xterm-256color"}
        self.process = subprocess.Popen(
            list(command), stdin=slave, stdout=slave, stderr=slave, env=environment, start_new_session=True
        )
        os.close(slave)

    def read(self, seconds: float) -> bytes:
        """What it writes next; empty if nothing comes in time."""
        ready, _, _ = select.select([self.master], [], [], max(seconds, 0))
        data = os.read(self.master, 1 << 20) if ready else b""
        self.written.append((time.monotonic(), data))
        return data

    def first_shown(self, text: str) -> float:
        """When the screen first showed the text. The bytes alone do not tell: only cells that change are written."""
        screen = pyte.Screen(self.columns, self.lines)
        stream = pyte.ByteStream(screen)
        for at, data in self.written:
            stream.feed(data)
            if any(text in line for line in screen.display):
                return at
        raise AssertionError("\n".join((f"the screen never showed {text!r}:", *screen.display)))

    def until(self, wanted: bytes, seconds: float = DEADLINE_S) -> float:
        """The moment at which it had written that (time.monotonic)."""
        end, seen = time.monotonic() + seconds, b""
        while wanted not in seen:
            assert time.monotonic() < end, f"no {wanted!r} in {seen[-300:]!r}"
            seen += self.read(end - time.monotonic())
        return time.monotonic()

    def drain(self, seconds: float) -> int:
        """Read for so long; how many bytes came."""
        end, count = time.monotonic() + seconds, 0
        while (left := end - time.monotonic()) > 0:
            count += len(self.read(left))
        return count

    def press(self, key: bytes) -> tuple[float, int]:
        """Return the seconds until the key's effect is drawn completely, and the bytes of that."""
        begin = time.monotonic()
        os.write(self.master, key)
        count, end = len(self.read(DEADLINE_S)), time.monotonic()
        assert count, f"{key!r} has changed nothing"
        while more := self.read(DRAWN_S):
            count, end = count + len(more), time.monotonic()
        return end - begin, count

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self, kind: str) -> float:
        rollup = Path(f"/proc/{self.process.pid}/smaps_rollup").read_text()
        [line] = [line for line in rollup.splitlines() if line.startswith(f"{kind}:")]
        return int(line.split()[1]) / 1024

    def close(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        with contextlib.suppress(OSError):  # EIO: nobody has the other end open any more
            self.drain(DEADLINE_S)
        self.process.wait(DEADLINE_S)
        os.close(self.master)


def frame() -> None:
    """Until the whole first screen stands there: its last line is the footer."""
    console = OnAPty()
    print(json.dumps(console.until(FIRST_FRAME) - console.begin))
    console.close()


def live() -> None:
    """A quiet while, then nodes leave."""
    console = OnAPty()
    console.until(b"online")
    console.drain(SETTLE_S)
    cpu = console.cpu_s()
    count = console.drain(QUIET_S)
    quiet = {
        "cpu_percent": (console.cpu_s() - cpu) / QUIET_S * 100,
        "bytes_per_s": count / QUIET_S,
        "pss_mib": console.memory_mib("Pss"),
        "rss_mib": console.memory_mib("Rss"),
    }
    with Quorum.initialize() as quorum:
        quorum.trackstart(Track.CHANGES)
        print(json.dumps(quiet), flush=True)
        for _ in range(3):
            print(json.dumps({"delay_ms": _one_leaves(console, quorum) * 1000}), flush=True)
    console.close()


def tree(folder: str, size: str) -> None:
    """Several starts; after the last one a quiet while, and then the cursor keys in the table of nodes."""
    os.environ |= {"PYTHONPATH": f"{folder}:{folder}/widgets:{folder}/bindings", "LC_ALL": "C.UTF-8"}
    program = f"import coroctl.cli.main as cli; assert cli.__file__.startswith({folder!r}); cli.main()"
    found: dict[str, list[float]] = defaultdict(list)
    for left in reversed(range(STARTS)):
        console = OnAPty((sys.executable, "-P", "-c", program, "console"), size)
        found["first frame, s"].append(console.until(FIRST_FRAME) - console.begin)
        found["first verdict, s"].append(console.until(FIRST_VERDICT) - console.begin)
        if left:
            console.close()
    console.drain(STARTED_S)
    daemon = int(subprocess.check_output(["systemctl", "show", "--value", "-p", "MainPID", "corolistener"]))
    for _ in range(2):
        before = {(who, pid): _cpu_s(pid) for who, pid in (("console", console.process.pid), ("daemon", daemon))}
        found["idle output, B/s"].append(console.drain(IDLE_S) / IDLE_S)
        for (who, pid), cpu_s in before.items():
            found[f"idle CPU of the {who}, %"].append((_cpu_s(pid) - cpu_s) / IDLE_S * 100)
    for key in (DOWN, DOWN, UP, UP) * 3:
        seconds, count = console.press(key)
        found["cursor key, ms"].append(seconds * 1000)
        found["cursor key, bytes"].append(count)
    console.close()
    print(json.dumps(found))


def _cpu_s(pid: int) -> float:
    """Return the CPU time of a process with its descendants. Its own is exact: clock ticks are too coarse for it."""
    try:
        own = time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid(3)
        ended = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]))
    except OSError:
        return 0.0
    children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, check=False).stdout.split()
    return own + ended / os.sysconf("SC_CLK_TCK") + sum(_cpu_s(int(one)) for one in children)


def _one_leaves(console: OnAPty, quorum: Quorum) -> float:
    """Seconds between the callback here and "nodeN has left" on the screen."""
    answer: dict[int, float] = {}
    end = time.monotonic() + DEADLINE_S
    while not answer:
        assert time.monotonic() < end, "corosync has reported no node that left"
        ready, _, _ = select.select([quorum.fd_get(), console.master], [], [], end - time.monotonic())
        if console.master in ready:
            console.read(0)
        if quorum.fd_get() in ready:
            for event in quorum.dispatch():
                if isinstance(event, NodelistNotification):
                    answer |= {int(node): time.monotonic() for node in event.left if node not in answer}
    console.drain(2)
    return max(console.first_shown(f"node{node} went offline") - answer[node] for node in answer)


if __name__ == "__main__":
    {"frame": frame, "live": live, "tree": tree}[sys.argv[1]](*sys.argv[2:])
