"""Before the first decision, nodes with different files agree on a master (C6), and lose no mark (R10)."""

import pytest

from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse, play

pytestmark = pytest.mark.thorough

PRIORITIES = {3: "40,30,20", 4: "40,30,20,10"}
CASES = {
    "two against two": (4, ["by-hand 2 1 prio=2:31", "copy 4 2"], 2),
    "two against two of one version": (4, ["by-hand 2 0 prio=2:31", "copy 4 2"], 1),
    "three files of one version": (3, ["by-hand 2 0 prio=2:31", "by-hand 3 0 prio=3:21"], 1),
    "three versions": (3, ["by-hand 2 1 prio=2:31", "by-hand 3 2 prio=3:21"], 3),
    "a majority outranks a higher version": (3, ["by-hand 1 1 prio=1:41"], 2),
    "a cut link hides the majority from two nodes": (4, ["by-hand 4 1 prio=4:11", "cut 2 3"], 1),
    "the highest version assigns other votes": (3, ["by-hand 1 1 votes=1:2", "by-hand 3 0 prio=3:21"], 2),
    "the node with the highest version may not serve": (3, ["by-hand 2 0 prio=2:31", "by-hand 3 1 prio=3:0"], 1),
}


def holders(nodes, faults, options=""):
    """Make the faults before any node may vote, check that a master serves, and return who has had the lease."""
    lines = [f"0.{tenth} {fault}" for tenth, fault in enumerate(faults, 7)]
    header = f"cluster nodes={nodes} prios={PRIORITIES[nodes]} {options}"
    cluster = build(parse("\n".join([header, *lines, "15 serves", "45 serves"])))
    cluster.run(46 * SECOND)
    assert cluster.checker.violations == []
    return [lease_id.node for _, lease_id in cluster.checker.leases]


@pytest.mark.parametrize("database", [False, True], ids=["plain", "database"])
@pytest.mark.parametrize(("nodes", "faults", "master"), CASES.values(), ids=CASES)
def test_a_master_is_elected_and_serves(nodes, faults, master, database):
    assert holders(nodes, faults, f"replicas={nodes} sync=1" if database else "") == [master]


def test_two_nodes_with_different_files_need_no_third():
    """A new database would wait for the third copy, whatever the files say."""
    assert holders(3, ["off 3", "by-hand 2 1 prio=2:31"]) == [2]


@pytest.mark.parametrize(
    "start",
    [
        "nodes=3 replicas=3 sync=1; 0.7 by-hand 1 1 prio=1:41; 0.8 by-hand 2 2 prio=2:31; 0.9 by-hand 3 3 prio=3:21",
        "nodes=3 prios=40,30,20; 0.7 by-hand 1 0 votes=1:2; 0.8 by-hand 2 1 prio=2:0",
        "nodes=4 prios=40,30,20,10; 0.7 by-hand 3 1 prio=3:21; 0.8 cut 1 2",
    ],
    ids=["the first entry is refused", "other votes", "a cut link"],
)
def test_one_file_on_all_nodes_ends_the_remaining_deadlocks(start):
    script = f"cluster {start}; 20 first-file 0 1; 35 serves; end 36"
    assert play(parse(script.replace("; ", "\n")))[0] == []


MISSED = "10 isolate 3 for=15.2"
AFTER_STATE_LOSS = {
    "the stale node has missed the mark": f"{MISSED}; 26.2 off 2 for=15",
    "its unmarked file is the newest": f"{MISSED}; 20 by-hand 3 3 prio=3:21; 26.2 off 2 for=15",
    "the witness's file marks the wrong node": "25.1 first-file 1 1 stale=2; 26.2 off 2 for=15",
    "the master would refuse the witness's file": (
        "25.1 by-hand 1 2 prio=3:11; 25.1 by-hand 2 1 prio=2:22; 26.2 off 3; 60 ask 2 ACCEPT_DATA_LOSS 3"
    ),
}


@pytest.mark.parametrize("faults", AFTER_STATE_LOSS.values(), ids=AFTER_STATE_LOSS)
def test_only_the_current_copy_serves_after_all_nodes_have_lost_their_state(faults):
    """A higher version on the witness keeps the returning corosync out for 30 s (C8)."""
    script = f"""
        cluster nodes=3 lease=1000 replicas=2 sync=1 witness=1
        9 lag 3 90000 for=19
        16 ask 2 SINGLE_COPY 2
        25 state-lost 1 for=0.3
        25 state-lost 2 for=0.3
        25 state-lost 3 for=0.3
        {faults}
        75 serves
        end 76
        """
    assert play(parse(script.replace("; ", "\n")))[0] == []


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (
            (
                "5 lag 3 90000 for=4; 7 ask 2 SINGLE_COPY 2; 8 disk-full 2 for=42; 20 stop 2 for=3; "
                "32 isolate 2 for=18.2; 32 lag 2 90000 for=40; 40 ask 3 SINGLE_COPY 3"
            ),
            "50.1 copy 1 3; 50.1 copy 2 3; 51.2 off 3 for=10",
        ),
        (
            "34 lag 3 90000 for=30; 41 ask 2 SINGLE_COPY 2",
            "50 position-slow 2 500; 50.1 first-file 2 1 prio=3:50 stale=3; 50.15 copy 1 2; 50.15 copy 3 2",
        ),
    ],
    ids=["the stale node had an outdated mark", "the stale node ranks first and the current one is slow"],
)
def test_the_last_masters_marked_file_on_all_nodes_keeps_every_commit(before, after):
    lost = "; ".join(f"50 state-lost {node} for=0.3" for node in (1, 2, 3))
    script = f"cluster nodes=3 lease=1000 replicas=2 sync=1 witness=1; {before}; {lost}; {after}; 75 serves; end 76"
    assert play(parse(script.replace("; ", "\n")))[0] == []
