"""The marks in the entry: what a master is told, and what becomes of marks that an earlier release has stored."""

from __future__ import annotations

import pytest

from coroctl.decision.replicas import in_force
from coroctl.model import Stale
from coroctl.sim.clock import MS, SECOND
from tests.schedules import faults
from tests.schedules.scenario import build, fault_of, parse

SINGLE_COPY = """cluster nodes=3 witness=1 lease=1000 replicas=2 sync=1
6 lag 3
7 ask 2 SINGLE_COPY 2
"""


@pytest.fixture
def cluster():
    found = build(parse(SINGLE_COPY))
    found.run(9 * SECOND)
    return found


def happen(cluster, line, seconds):
    faults.begin(cluster, fault_of(["0", *line.split()]))
    cluster.run(seconds * SECOND)


def as_stored_by_an_earlier_release(sim_node):
    """Stop the daemon, and leave its entries incomplete, as release 0.2.0.dev0 stored them."""
    sim_node.kill()
    disk = sim_node.disk
    accepted = max(filter(None, (disk.staged, disk.record.accepted)), key=lambda entry: entry.ballot)
    disk.staged = accepted._replace(replication=None)
    disk.record = disk.record._replace(decided=disk.record.decided._replace(replication=None), accepted=None)
    for entry in (disk.staged, disk.record.decided):
        sim_node.cluster.checker.ballots.concede(entry)


def test_only_the_confirmed_master_commits_alone(cluster):
    assert [in_force.commits(one.state).sync for one in cluster.sim_nodes.values()] == [1, 0, 1]
    happen(cluster, "isolate 2", 2)
    assert in_force.commits(cluster.sim_nodes[2].state).sync == 1


def test_a_mark_of_an_earlier_release_keeps_the_stale_copy_from_serving(cluster):
    for sim_node in cluster.sim_nodes.values():
        as_stored_by_an_earlier_release(sim_node)
    cluster.sim_nodes[2].power_off()
    for node in (1, 3):
        cluster.sim_nodes[node].start()
    cluster.run(10 * SECOND)
    assert cluster.sim_nodes[3].state.replica.waits_for == (2,)
    happen(cluster, "first-file 0 1", 10)
    assert cluster.sim_nodes[3].state.replica.waits_for == (2,)
    assert not cluster.checker.violations


def test_after_an_upgrade_the_master_goes_on_alone(cluster):
    for sim_node in cluster.sim_nodes.values():
        as_stored_by_an_earlier_release(sim_node)
        sim_node.start()
    before = len(cluster.database.acknowledged)
    cluster.run(10 * SECOND)
    assert len(cluster.database.acknowledged) > before + 50
    assert {one.disk.record.decided.replication.mark(3) for one in cluster.sim_nodes.values()} == {Stale.ON}


def test_an_incomplete_entry_is_completed_from_a_peer(cluster):
    witness = cluster.sim_nodes[1]
    complete = witness.disk.record.decided
    as_stored_by_an_earlier_release(witness)
    witness.start()
    cluster.run(2 * SECOND)
    assert witness.disk.record.decided == complete


def test_a_stale_host_that_gets_an_incomplete_entry_for_an_unmarked_file_waits_for_the_master(cluster):
    witness, master, stale = cluster.sim_nodes.values()
    marked = witness.loaded
    happen(cluster, "cut 2 3", 0)
    happen(cluster, "cut 1 3 for=2", 0)
    happen(cluster, "first-file 0 1", 0)
    while witness.disk.record.decided.identity == marked:
        cluster.run(MS // 10)
    master.power_off()
    as_stored_by_an_earlier_release(witness)
    witness.disk.staged = witness.disk.record.decided
    witness.start()
    cluster.run(15 * SECOND)
    assert stale.state.replica.waits_for == (2,)
    assert not cluster.checker.violations


def test_a_stale_host_whose_file_and_entry_show_no_database_gets_no_vote(cluster):
    happen(cluster, "by-hand 3 0 sync=-1", 1)
    for sim_node in cluster.sim_nodes.values():
        as_stored_by_an_earlier_release(sim_node)
    cluster.sim_nodes[2].power_off()
    for node in (1, 3):
        cluster.sim_nodes[node].start()
    cluster.run(15 * SECOND)
    assert not cluster.checker.violations
    assert not cluster.sim_nodes[3].service_runs


def test_the_mark_is_written_back_to_a_file_that_lacks_it(cluster):
    happen(cluster, "first-file 0 1", 2)
    assert {cluster.files[one.loaded].settings.member(3).stale for one in cluster.sim_nodes.values()} == {Stale.ON}
    assert in_force.commits(cluster.sim_nodes[2].state).sync == 0


def test_the_copy_of_the_last_master_is_not_removed():
    cluster = build(parse("cluster nodes=3 lease=1000 replicas=3 sync=1\n8 ask 2 NODE_REMOVE 1\n9 ask 2 NODE_REMOVE 3"))
    cluster.run(12 * SECOND)
    assert "its copy stays until another node is master" in cluster.outcomes["r1"].why
    assert not cluster.outcomes["r2"].why
    assert cluster.sim_nodes[1].disk.record.decided.replication == ((1, 2), 1, 1, Stale.OFF)
