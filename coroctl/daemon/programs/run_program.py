"""Runs one outside program to its end: `python -IS run_program.py TIMEOUT_S PROGRAM FILE INODE [ARGUMENT...]`.

Standard library only, and nothing of coroctl: systemd starts this script, outside the daemon's sandbox. FILE is a
descriptor of the caller, below /proc, and holds the program's input. The script appends one line of JSON to it: `code`,
the program's exit code, or null if it did not end by itself in time and was killed; `text`, the end of its output; and
`begun`, false if it could not be started.

During an upgrade, the daemon of the former release calls this file until it has ended. It gives no FILE, and uses
standard input and output.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys

TEXT_MAX = 2000


def main(timeout_s: float, agent: str, file: str = "", inode: str = "", *arguments: str) -> None:
    """Run the program, unless the caller has given up: its descriptor is closed then, or leads to another file."""
    if not file:
        sys.stdout.buffer.write(_run(timeout_s, agent, sys.stdin.buffer.read()))
        return
    try:
        found = os.open(file, os.O_PATH)
    except OSError as error:
        sys.exit(f"{agent} is not run: {file}: {error.strerror}")
    if inode_of(found) != inode:
        sys.exit(f"{agent} is not run: its caller no longer waits")
    with open(f"/proc/self/fd/{found}", "r+b") as exchange:  # noqa: PTH123 - pathlib costs each call 4 ms
        exchange.write(_run(timeout_s, agent, exchange.read(), arguments))


def inode_of(descriptor: int) -> str:
    status = os.fstat(descriptor)
    return f"{status.st_dev}:{status.st_ino}"


def _run(timeout_s: float, agent: str, given: bytes, arguments: tuple[str, ...] = ()) -> bytes:
    try:
        process = subprocess.Popen(
            [agent, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            cwd="/",
        )
    except OSError as error:
        return _report(None, f"{agent}: {error.strerror}", begun=False)
    code: int | None
    try:
        output, _ = process.communicate(given, timeout_s)
        code = process.returncode if process.returncode >= 0 else None
    except subprocess.TimeoutExpired:
        # Kill its child processes, too: communicate would wait for them.
        os.killpg(process.pid, signal.SIGKILL)
        output, _ = process.communicate()
        code, output = None, output + f"\nno end within {timeout_s:g} s".encode()
    return _report(code, output.decode(errors="replace"))


def _report(code: int | None, text: str, *, begun: bool = True) -> bytes:
    return json.dumps({"code": code, "text": text.strip()[-TEXT_MAX:], "begun": begun}).encode() + b"\n"


if __name__ == "__main__":
    main(float(sys.argv[1]), *sys.argv[2:])
