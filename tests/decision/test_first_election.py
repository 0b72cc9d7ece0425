"""C6 before the first decision: nodes that start with different files agree on a master."""

import pytest

from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse

PRIORITIES = {3: "40,30,20", 4: "40,30,20,10"}
CASES = {
    "two against two": (4, ["by-hand 2 1 prio=2:31", "copy 4 2"], 2),
    "two against two of one version": (4, ["by-hand 2 0 prio=2:31", "copy 4 2"], 1),
    "three files of one version": (3, ["by-hand 2 0 prio=2:31", "by-hand 3 0 prio=3:21"], 1),
    "three versions": (3, ["by-hand 2 1 prio=2:31", "by-hand 3 2 prio=3:21"], 3),
    "a majority outranks a higher version": (3, ["by-hand 1 1 prio=1:41"], 2),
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
