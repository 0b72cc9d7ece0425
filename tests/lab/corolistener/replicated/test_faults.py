"""The recipe postgresql-replicated under faults, while clients write.

COROCTL_SEED repeats the choices of a random run, and COROCTL_LEASE_MS gives a busy host a longer lease.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from random import Random
from statistics import median
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker.client import Client
from tests.lab.corolistener.cluster import LEASE_S
from tests.lab.corolistener.replicated import faults
from tests.lab.corolistener.replicated.faults import DATA, FAULTS, WAIT_S, Database
from tests.lab.corolistener.replicated.writers import Row, Writers, overlaps
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from tests.lab.lab import Lab

pytestmark = pytest.mark.lab

DIAGNOSIS = """\
coroctl postgresql status 2>&1
journalctl --no-pager -u 'coroctl-postgresql*' | grep -v 'waiting for WAL\\|INSERT' | tail -n 80
"""


@pytest.fixture
def lab(make_lab, request) -> Iterator[Lab]:
    lease_ms = int(os.environ.get("COROCTL_LEASE_MS", LEASE_S * 1000))
    made = make_lab(Wanted(listener=True, lease_ms=lease_ms, service="postgresql-replicated", lose_unsynced=True))
    failed = request.session.testsfailed
    yield made
    if request.session.testsfailed > failed:
        for name in made.names:
            print(f"--- {name}", *made.log(name)[-60:], sep="\n")
            if made.is_on(name):
                print(made.ask(name, "sh", "-c", DIAGNOSIS).stdout)


def stored_on(lab: Lab, name: str) -> set[int]:
    rows = lab.run(name, "runuser", "-u", "postgres", "--", "psql", "-XAt", "lab", "-c", "TABLE numbers")
    return set(map(int, rows.split()))


def must_be_safe(lab: Lab, writers: Writers, name: str) -> None:
    """Fail if the database on that node lacks an acknowledged row, or if two servers have acknowledged rows at once."""
    rows = list(writers.rows)
    lost = {row.number for row in rows} - stored_on(lab, name)
    must_hold(not lost, f"{name} lacks the acknowledged rows {sorted(lost)}")
    must_hold(not overlaps(rows), f"two servers at once: {overlaps(rows)[:5]}")


def write_through(lab: Lab, schedule: Sequence[Callable[[Database], None]], random: Random) -> None:
    """Half of the faults hit a cluster that has not yet recovered from the one before."""
    copies = 0
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        database = Database(lab, writers, random)
        database.wait_all_follow()
        for number, fault in enumerate(schedule, start=1):
            print(f"{time.strftime('%X')} {number}: {fault.__name__}, master {database.master}", flush=True)
            fault(database)
            database.repair()
            if number == len(schedule) or random.random() < 0.5:
                database.wait_all_follow()
            for name in lab.names:  # the lab's disks are in memory
                copies += len(
                    lab.run(name, "sh", "-c", f"ls -d /{DATA}.replaced-* || :; rm -rf /{DATA}.replaced-*").split()
                )
    acknowledged = {row.number for row in writers.rows}
    lost = acknowledged - stored_on(lab, database.master)
    print(f"{len(schedule)} faults: {dict(Counter(fault.__name__ for fault in schedule))}")
    print(f"{len(acknowledged)} rows acknowledged, {len(lost)} lost, {len(overlaps(writers.rows))} overlaps")
    print(f"{len({row.timeline for row in writers.rows})} timelines with commits, {copies} copies (2 at the start)")
    print(f"failovers: median {median(database.downtimes_s):.1f} s, at most {max(database.downtimes_s):.1f} s")
    must_be_safe(lab, writers, database.master)
    for name in database.standbys:
        lab.until(lambda name=name: stored_on(lab, name) == stored_on(lab, database.master), WAIT_S, f"equal {name}")


@pytest.mark.timeout(600)
def test_no_commit_is_lost_with_a_lagging_successor_or_a_primary_that_runs_on(lab: Lab) -> None:
    write_through(lab, [faults.lagging_successor, faults.frozen_daemon_and_guard], Random(0))  # noqa: S311


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_no_commit_is_lost_in_fifty_random_faults(lab: Lab) -> None:
    seed = int(os.environ.get("COROCTL_SEED", time.time()))
    print(f"COROCTL_SEED={seed}")
    random = Random(seed)  # noqa: S311
    schedule = [*FAULTS * 3, *random.choices(FAULTS, k=50 - 3 * len(FAULTS))]
    random.shuffle(schedule)
    write_through(lab, schedule, random)


def test_the_check_for_two_servers_allows_only_a_late_answer() -> None:
    new = Row(1, "node2", 3, 100, 110, through_virtual_ip=True)
    late, second = (Row(2, "node1", 2, sent_us, 130, through_virtual_ip=False) for sent_us in (90, 120))
    twin = new._replace(node="node3", acknowledged_us=111)
    assert overlaps([new, late]) == []
    assert overlaps([new, second, twin]) == [(new, second), (new, twin)]
