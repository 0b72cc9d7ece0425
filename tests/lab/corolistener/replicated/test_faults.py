"""The recipe postgresql-replicated under faults, while clients write. Backups follow docs/guide/postgresql-backups.md.

COROCTL_SEED repeats the choices of a random run, and COROCTL_LEASE_MS gives a busy host a longer lease.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker.application import COMMITS, DIRECT, IS_BALANCED, POOLED, Application
from tests.checker.client import Client
from tests.lab.corolistener.cluster import LEASE_S, edit
from tests.lab.corolistener.replicated import backups, bursts, faults
from tests.lab.corolistener.replicated.baseline import DATA, are_legitimate
from tests.lab.corolistener.replicated.faults import WAIT_S, Database
from tests.lab.corolistener.replicated.writers import Row, Writers, overlaps
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

LONG = [pytest.mark.long(piece="repetitions"), pytest.mark.timeout(3600)]
ONCE = [pytest.mark.slow, pytest.mark.timeout(1500)]

DIAGNOSIS = """\
coroctl postgresql status 2>&1
journalctl --no-pager -u 'coroctl-postgresql*' | grep -v 'waiting for WAL\\|INSERT\\|lab@lab' | tail -n 80
"""


@pytest.fixture
def lab(make_lab, request) -> Iterator[Lab]:
    """Three nodes; with the parameter True, the third is a witness."""
    lease_ms = int(os.environ.get("COROCTL_LEASE_MS", LEASE_S * 1000))
    wanted = Wanted(listener=True, lease_ms=lease_ms, service="postgresql-replicated", lose_unsynced=True)
    yield from diagnosed(make_lab(replace(wanted, witness=getattr(request, "param", False))), request)


def diagnosed(made: Lab, request) -> Iterator[Lab]:
    """Yield the lab, and print the nodes' logs if the test fails."""
    failed = request.session.testsfailed
    yield made
    if request.session.testsfailed > failed:
        for name in made.names:
            print(f"--- {name}", *made.log(name)[-60:], sep="\n")
            if made.is_on(name):
                print(made.ask(name, "sh", "-c", DIAGNOSIS).stdout)


def stored_on(lab: Lab, name: str, port: int = 5432) -> set[int]:
    return set(map(int, backups.sql(lab, name, "TABLE numbers", port).split()))


def must_be_safe(lab: Lab, writers: Writers, name: str) -> None:
    """Fail if the database on that node lacks an acknowledged row, or if two servers have acknowledged rows at once."""
    writers.must_not_overlap()
    lost = {row.number for row in list(writers.rows)} - stored_on(lab, name)
    must_hold(not lost, f"{name} lacks the acknowledged rows {sorted(lost)}")


def strike(database: Database, schedule: Sequence[Callable[[Database], None]], *, busy: bool = False) -> None:
    """Half of the faults hit a cluster that has not yet recovered from the one before.

    A `busy` database gets a burst of WAL before every third fault, and after each failover, before the repair.
    At least one of its failovers begins and ends with a healthy cluster, so that nothing excuses a restart or a copy.
    """
    owes_failover = busy
    database.wait_all_follow()
    for number, fault in enumerate(schedule, start=1):
        print(f"{time.strftime('%X')} {number}: {fault.__name__}, master {database.master}", flush=True)
        if owes_failover and fault is faults.power_of_the_master:
            database.wait_all_follow()
        if busy and number % 3 == 1:
            database.burst(database.master)
        failovers = len(database.downtimes_s)
        fault(database)
        database.failures += 2 if fault in faults.DOUBLE else 1
        is_ordinary_failover = database.failures == 1 and len(database.downtimes_s) > failovers
        if busy and is_ordinary_failover:
            database.wait_commits()
            database.burst(database.master)
        database.repair()
        if number == len(schedule) or (owes_failover and is_ordinary_failover) or database.random.random() < 0.5:
            database.wait_all_follow()
        owes_failover &= not is_ordinary_failover
        for name in database.hosts:  # the lab's disks are in memory
            database.lab.run(name, "sh", "-c", f"rm -rf /{DATA}.replaced-*")
    rows = database.writers.rows
    print(f"{len(schedule)} faults: {dict(Counter(fault.__name__ for fault in schedule))}")
    print(f"{len(rows)} numbered rows on {len({row.timeline for row in rows})} timelines")
    print(f"{database.promotions_in_place} promotions in place, {database.single_failures} single failures")
    print(f"{len(database.copies)} new copies", *database.copies, sep="\n")
    print(f"failovers: {', '.join(f'{downtime_s:.1f} s' for downtime_s in database.downtimes_s)}")


def must_all_have_every_row(database: Database) -> None:
    lab = database.lab
    must_be_safe(lab, database.writers, database.master)
    for name in database.standbys:
        lab.until(lambda name=name: stored_on(lab, name) == stored_on(lab, database.master), WAIT_S, f"equal {name}")


def must_have_every_commit(database: Database, application: Application, name: str, port: int = 5432) -> None:
    lab = database.lab
    rows = {row.number for row in database.writers.rows} - stored_on(lab, name, port)
    runs = application.lost(backups.sql(lab, name, COMMITS, port))
    must_hold(not rows and not runs, f"{name}:{port} lacks the rows {sorted(rows)[:20]}, and commits of {runs[:5]}")
    must_hold(backups.sql(lab, name, IS_BALANCED, port) == "t", f"the accounts on {name}:{port} do not balance")


@pytest.mark.timeout(600)
def test_no_commit_is_lost_with_a_lagging_successor_or_a_primary_that_runs_on(lab: Lab) -> None:
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        database = Database(lab, writers, Random(0))  # noqa: S311
        strike(database, [faults.lagging_successor, faults.frozen_daemon_and_guard])
    must_all_have_every_row(database)
    assert database.promotions_in_place


@pytest.mark.parametrize(
    ("lab", "kinds", "count"),
    [
        pytest.param(False, faults.ONCE_ON_THREE_NODES, len(faults.ONCE_ON_THREE_NODES), marks=ONCE, id="three-nodes"),
        pytest.param(True, faults.ONCE_ON_TWO_HOSTS, len(faults.ONCE_ON_TWO_HOSTS), marks=LONG, id="two-hosts"),
        pytest.param(False, faults.ON_THREE_NODES, 30, marks=LONG, id="30-on-three-nodes"),
        pytest.param(True, faults.ON_TWO_HOSTS, 20, marks=LONG, id="20-on-two-hosts"),
    ],
    indirect=["lab"],
)
def test_no_commit_is_lost_in_random_faults_and_a_backup_rolls_forward(lab: Lab, kinds, count: int) -> None:
    seed = int(os.environ.get("COROCTL_SEED", time.time()))
    print(f"COROCTL_SEED={seed}")
    random = Random(seed)  # noqa: S311
    schedule = [*kinds * (count // len(kinds)), *random.choices(kinds, k=count % len(kinds))]
    random.shuffle(schedule)
    if len(lab.plan.hosts) == 2:
        edit(lab, lambda text: text.replace("replica_sync: 1", "replica_sync: 1\n    single_copy_after_s: 10"))
    backups.configure(lab, bursts.SETTINGS)
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        database = Database(lab, writers, random)
        database.wait_all_follow()
        application = Application(client, [lab.plan.cloud_ip], [DIRECT, POOLED], rate=1.5)
        application.create_tables()
        backups.take(lab, database.master)
        with application:
            strike(database, schedule, busy=True)
            backups.wait_archived(lab, database.master)
            backups.must_have_no_gap(lab, database.master)
            application.wait_commits()
    for route in (DIRECT, POOLED):
        print(f"pgbench, {route.name}: {sum(one.commits for one in application.runs if one.route is route)} commits")
    assert any(one.was_refused for one in application.runs)
    must_all_have_every_row(database)
    must_have_every_commit(database, application, database.master)
    backups.wait_archived(lab, database.master)
    backups.must_have_no_gap(lab, database.master)
    with backups.rolled_forward(lab, database.master):
        must_have_every_commit(database, application, database.master, backups.PORT)
    print(f"megabytes between a checkpoint's redo location and its record: {sorted(set(database.checkpoint_spans_mb))}")
    assert max(database.checkpoint_spans_mb) > bursts.KEPT_MB
    assert database.promotions_in_place
    assert database.single_failures


def test_only_a_second_failure_justifies_a_copy_and_missing_wal_does_not() -> None:
    interrupted = {"node1": "the rewind from node2 is not complete"}
    behind = {"node3": "the master no longer has the WAL that this node needs"}
    assert not are_legitimate(interrupted, 1)
    assert not are_legitimate(behind, 2)
    assert not are_legitimate(behind | {"node1": ""}, 2)
    assert are_legitimate(interrupted | behind, 2)


def test_the_check_for_two_servers_allows_only_a_late_answer() -> None:
    new = Row(1, "node2", 3, 100, 110, through_virtual_ip=True)
    late, second = (Row(2, "node1", 2, sent_us, 130, through_virtual_ip=False) for sent_us in (90, 120))
    twin = new._replace(node="node3", acknowledged_us=111)
    assert overlaps([new, late]) == []
    assert overlaps([new, second, twin]) == [(new, second), (new, twin)]
