"""What the history costs, from log lines to incidents: ``python -m tests.bench.incidents``. It needs no cluster."""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from statistics import median

from tests.bench.console_probe import OnAPty
from tests.bench.log import Row

NODES = {node: f"node{node}" for node in range(1, 17)}
WEEK_S = 7 * 86_400
BEGIN = datetime(2026, 1, 5, tzinfo=UTC).timestamp()
ROUTINE_S, FAILURE_S = 180, 28_800
"""Each node logs a routine line every three minutes, and one of them loses power three times a day."""
ROUNDS = 5
COMMAND = (sys.executable, "-m", "tests.bench.incidents")


def messages(node, weeks):
    """Yield the times and messages of a node's journal; None is a boot."""
    everybody = " ".join(map(str, NODES))
    for number, begin in enumerate(range(0, weeks * WEEK_S, FAILURE_S)):
        failed, ring = number % len(NODES) + 1, number * 16
        others = " ".join(str(one) for one in NODES if one != failed)
        if node == failed:
            yield begin + 150, None
            yield begin + 160, "corosync[9]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up"
            yield begin + 161, _membership(f"{node:x}.{ring + 8:x}", f"joined: {node}")
            yield begin + 161, f"corosync[9]:   [QUORUM] Members[1]: {node}"
        else:
            yield begin + 1, f"corosync[9]:   [KNET  ] link: host: {failed} link: 0 is down"
            yield begin + 1, f"corosync[9]:   [KNET  ] host: host: {failed} has no active links"
            yield begin + 9, "corosync[9]:   [TOTEM ] A processor failed, forming new configuration."
            yield begin + 20, _membership(f"1.{ring + 4:x}", f"left: {failed}")
            yield begin + 20, f"corosync[9]:   [TOTEM ] Failed to receive the leave message. failed: {failed}"
            yield begin + 20, f"corosync[9]:   [QUORUM] Members[15]: {others}"
            yield begin + 163, f"corosync[9]:   [KNET  ] rx: host: {failed} link: 0 is up"
        yield begin + 164, _membership(f"1.{ring + 12:x}", f"joined: {others if node == failed else failed}")
        yield begin + 164, "corosync[9]:   [QUORUM] This node is within the primary component and will provide service."
        yield begin + 164, f"corosync[9]:   [QUORUM] Members[16]: {everybody}"
        for at in range(begin + ROUTINE_S, begin + FAILURE_S, ROUTINE_S):
            kernel = f"kernel: vmbr0: port 2(tap{at + node}i0) entered forwarding state"
            yield at, kernel if at // ROUTINE_S % 4 == 0 else "pmxcfs[7]: [status] notice: received log"


def _membership(ring, change):
    return f"corosync[9]:   [TOTEM ] A new membership ({ring}) was formed. Members {change}"


def journal(node, weeks):
    return [
        f"{datetime.fromtimestamp(BEGIN + at + node / 1000, UTC).isoformat()} {NODES[node]} {message}"
        if message
        else f"-- Boot {at:032x} --"
        for at, message in messages(node, weeks)
    ]


def story(logs, weeks, *_):
    from coroctl.analysis.history.story import story_of
    from coroctl.analysis.history.values import Past
    from tests.incidents.logs import evidence_of_lines

    period = (BEGIN, BEGIN + weeks * WEEK_S)
    return story_of(Past((), NODES, *period), evidence_of_lines(logs, NODES, *period, keeps_rare=False))


def table() -> list[Row]:
    """Return the rows that `tests.bench` prints."""
    (week_s, lines, found), (ten_s, _, ten_found) = (_opening(weeks) for weeks in (1, 10))
    idle, busy = (median(_first_frame_s(weeks) for _ in range(ROUNDS)) for weeks in (0, 10))
    (file_s, week_mib), (_, ten_mib) = (_why(weeks) for weeks in (1, 10))
    return [
        Row(f"a week of 16 nodes, {lines:,} lines, to {found} incidents: CPU", f"{week_s:.2f} s", aim="< 1 s"),
        Row(f"ten weeks, to {ten_found} incidents", f"{ten_s:.1f} s", f"{ten_s / week_s:.1f} x a week", "about 10 x"),
        Row("the first frame while ten weeks are read", f"{busy:.2f} s", f"{idle:.2f} s without a history"),
        Row("`why --logs` on the week, as a process: CPU, memory", f"{file_s:.2f} s, {week_mib:.0f} MiB"),
        Row("the same on ten weeks: memory", f"{ten_mib:.0f} MiB"),
    ]


def _opening(weeks):
    """Measure in a new process, with the imports and the loading of the known messages."""
    printed = subprocess.run([*COMMAND, "open", str(weeks)], capture_output=True, check=True).stdout.split()
    return float(printed[0]), int(printed[1]), int(printed[2])


def _first_frame_s(weeks):
    console = OnAPty((*COMMAND, "console", str(weeks)))
    seconds = console.until(b"Help") - console.begin
    console.close()
    return seconds


def _why(weeks):
    with tempfile.NamedTemporaryFile("w", dir="/var/tmp") as log:
        for node in NODES:
            print(*journal(node, weeks), sep="\n", file=log, flush=True)
        cpu_s, kib = subprocess.run([*COMMAND, "file", log.name], capture_output=True, check=True).stdout.split()[-2:]
    return float(cpu_s), int(kib) / 1024


def _file(path):
    from coroctl.cli.main import main

    main(["why", "--logs", path])
    print(time.process_time(), Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0])


def _open(weeks):
    logs = {name: journal(node, weeks) for node, name in NODES.items()}
    begin = time.process_time()
    found = story(logs, weeks)
    print(time.process_time() - begin, sum(map(len, logs.values())), len(found.incidents))


def _console(weeks):
    from tests.bench.nodes import Many
    from tests.tui.feeds import console_of

    def lines(node):
        yield from journal(node, weeks)

    logs = {name: lines(node) for node, name in NODES.items()}
    console_of(Many(), "nowhere.log", remember=partial(story, logs, weeks) if weeks else None).run()


if __name__ == "__main__":
    if sys.argv[1:2] == ["file"]:
        _file(sys.argv[2])
    elif sys.argv[1:]:
        {"open": _open, "console": _console}[sys.argv[1]](int(sys.argv[2]))
    else:
        for row in table():
            print(f"| {' | '.join(row)} |")
