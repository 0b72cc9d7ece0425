"""coroctl beside keepalived and Patroni, as their clients see them; a part of ``make bench``.

All clusters run side by side. In each round their masters lose power in turns, and nothing boots meanwhile. Downtime is
the time from a client's last answer from the old master to its first one from the new master. It depends on how long
ago the master's last heartbeat was, so the rounds cut the power at evenly spread moments between two heartbeats: then a
few rounds give the median of many random ones. In the end the host is overloaded, and nothing else fails.
"""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.schema import PRIVILEGED_PORT
from coroctl.errors import LabError
from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import until
from tests.bench import set_ups
from tests.bench.stability import keep_cores_busy
from tests.checker.client import Client
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from tests.bench.set_ups import Contender

HEAD = ("The master loses power", "coroctl", "Beside it", "Ratio", "Target", "Spurious failovers under load")
ROUNDS = 5
LOAD_S = 45
BUSY_PER_CORE = 8
STEADY = 10
"""So many answers in a row from one node show that it serves."""
PROBE = Path(__file__).with_name("client_probe.py")
_ALL_PROTOCOLS = 3  # ETH_P_ALL


class Pair(NamedTuple):
    what: str
    ours: Contender
    theirs: Contender
    aim: float


PAIRS = (
    Pair("HAProxy, defaults", set_ups.HAPROXY, set_ups.KEEPALIVED, 0.45),
    Pair("HAProxy, both tuned: `lease_ms` 200, the shortest", set_ups.HAPROXY_TUNED, set_ups.KEEPALIVED_TUNED, 1.25),
    Pair("The lab's page, defaults", set_ups.PAGE, set_ups.KEEPALIVED, 0.55),
    Pair(f"The page with `service_kill_ms` {set_ups.SHORT_KILL_MS}", set_ups.PAGE_SHORT_KILL, set_ups.KEEPALIVED, 0.55),
    Pair("PostgreSQL commits again", set_ups.POSTGRESQL, set_ups.PATRONI, 0.4),
)


class Answer(NamedTuple):
    at: float
    node: str
    row: str = ""
    """The number that a database has committed."""


@dataclass
class Running:
    """A contender's lab, and what was measured on it."""

    contender: Contender
    lab: Lab
    client: Client
    downtimes: list[float] = field(default_factory=list)
    under_load: list[Answer] = field(default_factory=list)

    @property
    def addresses(self) -> list[str]:
        """Those that a client tries."""
        plan = self.lab.plan
        return [plan.cloud_ip] if self.contender.virtual_ip else [node.addresses[0] for node in plan.nodes]


def table(rounds: int = ROUNDS, load_s: int = LOAD_S, only: str = "") -> list[tuple[str, ...]]:
    pairs = [pair for pair in PAIRS if only.lower() in pair.what.lower()]
    contenders = list(dict.fromkeys(one for pair in pairs for one in (pair.ours, pair.theirs)))
    if not pairs:
        raise LabError(f"no row contains {only!r}: {'; '.join(pair.what for pair in PAIRS)}")
    need_keepalived()
    with ExitStack() as stack:
        clusters = _side_by_side(lambda numbered: bring_up(stack, *numbered), enumerate(contenders))
        for number in range(rounds):
            # A database takes long to come back, so it takes part in every second round only.
            taking_part = [one for one in clusters if not (one.contender.sql and number % 2)]
            for one in taking_part:
                one.downtimes.append(_cut_power(one, (number + 0.5) / rounds))
                say(f"round {number + 1}: {one.contender.name}: {one.downtimes[-1]:.3f} s")
            _side_by_side(make_whole, taking_part)
        _overload(clusters, load_s)
    found = {one.contender: one for one in clusters}
    return [_row(pair, found[pair.ours], found[pair.theirs]) for pair in pairs]


def need_keepalived() -> None:
    if not shutil.which("keepalived", path="/usr/sbin"):
        raise LabError("keepalived is not installed: scripts/debian-packages bench")


def _side_by_side(work: Callable[..., Running], items: Iterable[object]) -> list[Running]:
    with ThreadPoolExecutor(max_workers=len(PAIRS)) as pool:
        return list(pool.map(work, items))


def bring_up(stack: ExitStack, number: int, contender: Contender) -> Running:
    name = f"bench{os.getpid()}-{number}"
    stack.callback(labs.down, name)
    lab = Lab(labs.up(replace(contender.wanted, name=name), owner=this_process()))
    contender.set_up(lab)
    running = make_whole(Running(contender, lab, stack.enter_context(Client(lab.plan))))
    say(f"{contender.name}: up")
    return running


def make_whole(one: Running) -> Running:
    for name in one.lab.names:
        if not one.lab.is_on(name):
            one.lab.start(name)
    one.contender.is_whole(one.lab)
    return one


def _cut_power(one: Running, phase: float) -> float:
    """Return the downtime. `phase` is the share of the time between two heartbeats that passes before the cut."""
    one.contender.is_whole(one.lab)
    with probing(one) as answers:
        old = wait_server(answers, "")
        if one.contender.beat:
            protocol, period_s = one.contender.beat
            wait_heartbeat(one.lab, old, protocol)
            time.sleep(phase * period_s)
        one.lab.kill(old)
        wait_server(answers, old)
    return downtime(answers, old)


def downtime(answers: list[Answer], old: str) -> float:
    last = max(answer.at for answer in answers if answer.node == old)
    return min(answer.at for answer in answers if answer.at > last) - last


def wait_server(answers: list[Answer], but: str) -> str:
    def server() -> str | None:
        last = [answer.node for answer in answers[-STEADY:]]
        return last[0] if len(last) == STEADY and set(last) == {last[0]} - {but} else None

    return until(server, 120, "a node to answer the client" + (f" in place of {but}" if but else ""))


def wait_heartbeat(lab: Lab, name: str, protocol: int) -> None:
    """Return when the node has just sent one: a VRRP advertisement, or a datagram of corolistener."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as cable:
        cable.bind((lab.plan.ports(lab.plan.node(name))[0], _ALL_PROTOCOLS))
        cable.settimeout(10)
        deadline = time.monotonic() + 10
        with suppress(TimeoutError):
            while time.monotonic() < deadline:
                packet, (_, kind, direction, *_) = cable.recvfrom(64)
                if kind != 0x0800 or direction == socket.PACKET_OUTGOING or packet[9] != protocol:
                    continue
                if protocol != socket.IPPROTO_UDP or int.from_bytes(packet[22:24]) == PRIVILEGED_PORT:
                    return
    raise LabError(f"{name} of lab {lab.plan.name} sends no heartbeats")


@contextmanager
def probing(one: Running) -> Iterator[list[Answer]]:
    """Run the client, and yield the list to which its answers are added."""
    answers = []
    kind = "sql" if one.contender.sql else "page"
    command = one.client.there(sys.executable, "-IS", str(PROBE), kind, *one.addresses)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as probe:

        def read() -> None:
            for at, *answer in map(str.split, probe.stdout):
                answers.append(Answer(float(at), *answer))

        reader = threading.Thread(target=read)
        reader.start()
        try:
            yield answers
        finally:
            probe.kill()
            reader.join()


def _overload(clusters: list[Running], seconds: int) -> None:
    with ExitStack() as stack:
        for one in clusters:
            one.under_load = stack.enter_context(probing(one))
            wait_server(one.under_load, "")
        for one in clusters:
            del one.under_load[:-1]
        say(f"{seconds} s of load")
        began = datetime.now(UTC).isoformat(timespec="milliseconds")
        keep_cores_busy(seconds, BUSY_PER_CORE)
        ended = time.monotonic()
        for one in clusters:  # A cluster that is down at this moment is charged with all of its downtime.
            try:
                until(lambda answers=one.under_load: answers[-1].at > ended, 60, "an answer")
            except LabError:
                one.under_load.append(Answer(time.monotonic(), one.under_load[-1].node))
                say(f"{one.contender.name}: no answer for a minute after the load")
            _show_trouble(one, began)


def _show_trouble(one: Running, since: str) -> None:
    """Print the warnings and alerts that the daemons have logged: they say why a lease was lost."""
    lines = sorted(line for name in one.lab.names for line in one.lab.log(name) if line >= since)
    for line in [line for line in lines if " info " not in line and " notice " not in line][:20]:
        say(f"{one.contender.name}: {line}")


def failovers(answers: list[Answer]) -> str:
    """Say how often another node began to answer, and for how long none did."""
    count = sum(before.node != after.node for before, after in pairwise(answers))
    return f"{count} (longest gap {max(after.at - before.at for before, after in pairwise(answers)):.2f} s)"


def spread(times: list[float]) -> str:
    return f"{median(times):.2f} s ({min(times):.2f} to {max(times):.2f})"


def _row(pair: Pair, ours: Running, theirs: Running) -> tuple[str, ...]:
    ratio = median(ours.downtimes) / median(theirs.downtimes)
    rival = pair.theirs.name.partition(",")[0]
    return (
        f"{pair.what}; median of {len(ours.downtimes)}",
        spread(ours.downtimes),
        f"{pair.theirs.name}: {spread(theirs.downtimes)}",
        f"{ratio:.2f}",
        f"≤ {pair.aim:.2f}" + ("" if round(ratio, 2) <= pair.aim else " (**missed**)"),
        f"coroctl {failovers(ours.under_load)}, {rival} {failovers(theirs.under_load)}",
    )


def say(progress: str) -> None:
    print(f"{time.strftime('%T')} {progress}", file=sys.stderr, flush=True)
