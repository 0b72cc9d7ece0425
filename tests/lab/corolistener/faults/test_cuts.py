"""Network partitions: complete, one-way, between two nodes, into three parts, and repeated."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from itertools import combinations
from typing import TYPE_CHECKING

import pytest

from tests.checker import proof

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

LONG = pytest.mark.long(piece="repetitions")
TAKEOVER_MS = 2500
WATCHED_S = 3
"""Longer than a lease, and than corosync takes to notice a cut."""
SETTLES = timedelta(seconds=15)
NO_CALLBACK_S = 90
"""In a cut that is not transitive corosync may form no quorum, and call nobody back, for 40 s."""


def parted(cluster: Cluster, cut: Callable[[str], None], prove: Callable[[str, str], None]) -> None:
    """The master is on the smaller side."""
    master = cluster.settle()
    following, marks = cluster.best(without=master), cluster.marks()
    cut(master)
    prove(master, following)
    cluster.checker.wait_answer(following)
    cluster.wait_service(following, running=True)
    cluster.wait_role(master, "suspended")
    cluster.wait_line(master, "suspended", since=marks)
    assert not cluster.service_on(master)
    assert not cluster.has_address(master)
    report = cluster.finish(silence_ms=TAKEOVER_MS, answered=(master, following))
    cluster.order_of(report, ended=master, began=following)
    cluster.lab.make_whole()
    assert cluster.settle() == following
    cluster.finish()


def test_the_masters_link_is_down(cluster: Cluster) -> None:
    def prove(master: str, _: str) -> None:
        cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")

    parted(cluster, cluster.lab.unplug, prove)


def test_the_master_is_isolated_silently(cluster: Cluster) -> None:
    parted(cluster, cluster.lab.isolate, cluster.unreachable)


@pytest.mark.parametrize("inward", [True, False], ids=["hears nobody", "is heard by nobody"])
def test_one_way(cluster: Cluster, *, inward: bool) -> None:
    master = cluster.settle()
    other = cluster.best(without=master)
    cluster.lab.isolate(master, inward=inward, outward=not inward)
    cluster.unreachable(master, other)
    cluster.checker.wait_answer(other)
    cluster.checker.watch(WATCHED_S)
    cluster.finish()
    cluster.lab.make_whole()
    cluster.settle()
    cluster.finish()


def test_two_of_three_do_not_hear_each_other(cluster: Cluster) -> None:
    """Each pair in turn."""
    for one, other in [(1, 2), (1, 3), (2, 3)]:
        first, second = (f"node{number}" for number in (one, other))
        cluster.lab.part([first], [second])
        cluster.unreachable(first, second)
        cluster.checker.watch(WATCHED_S)
        print(f"{first} and {second} parted: {cluster.wait_holder(NO_CALLBACK_S)} holds the address")
        cluster.finish()
        cluster.lab.heal()
        cluster.settle()
    cluster.lab.make_whole()
    cluster.settle()
    cluster.finish()


@LONG
@pytest.mark.parametrize("seconds", [15, 60])
@pytest.mark.parametrize(("deaf", "mute"), [("master", "successor"), ("successor", "master"), ("successor", "third")])
def test_one_does_not_hear_another(cluster: Cluster, deaf: str, mute: str, seconds: float) -> None:
    master = cluster.settle()
    successor = cluster.best(without=master)
    [third] = set(cluster.lab.names) - {master, successor}
    names = {"master": master, "successor": successor, "third": third}
    cluster.lab.part([names[deaf]], [names[mute]], outward=False)
    cluster.unreachable(names[deaf], names[mute])
    cluster.checker.watch(seconds)
    cluster.finish()


def split(cluster: Cluster, groups: list[list[str]]) -> None:
    """The probe stays connected with all of them."""
    for group, other in combinations(groups, 2):
        cluster.lab.part(group, other)
    cluster.unreachable(groups[0][0], groups[1][0])


def no_master(cluster: Cluster) -> None:
    """Nobody may hold anything."""
    cluster.checker.wait_silence()
    for name in cluster.on():
        cluster.wait_service(name, running=False)
        cluster.wait_role(name, "suspended")
        assert not cluster.has_address(name)


def test_every_node_alone(cluster: Cluster) -> None:
    cluster.settle()
    split(cluster, [[name] for name in cluster.lab.names])
    no_master(cluster)
    cluster.checker.watch(WATCHED_S)
    assert not cluster.checker.answering()
    cluster.finish()
    cluster.lab.make_whole()
    cluster.settle()
    cluster.finish()


@pytest.mark.parametrize("trick", ["two_node: 1", "expected_votes: 1"])
def test_a_file_that_makes_every_fragment_quorate(cluster: Cluster, trick: str) -> None:
    """corosync believes it; the voters are counted from the nodelist."""
    master = cluster.settle()
    following = cluster.best(without=master)
    original = cluster.edit(lambda text: text.replace("expected_votes: 3", trick))
    try:
        cluster.lab.isolate(master)
        cluster.unreachable(master, following)
        cluster.lab.wait(*(f"{name}=left@{master}" for name in cluster.lab.names if name != master))
        # corosync has raised expected_votes to the votes that were present. A reload lowers it again.
        cluster.lab.run(master, "corosync-cfgtool", "-R")
        cluster.lab.wait(f"quorate@{master}")
        cluster.checker.prove(f"corosync on {master}, alone, says that it is quorate")
        cluster.checker.watch(WATCHED_S)
        cluster.finish()
    finally:
        cluster.lab.heal()
        cluster.edit(lambda _: original)
    # A daemon that began anew meanwhile (a busy machine's guard ends it) has refused that file.
    cluster.make_whole()
    cluster.finish()


@pytest.mark.parametrize("rounds", [3, pytest.param(20, marks=[LONG, pytest.mark.timeout(900)])])
def test_a_link_that_comes_and_goes(cluster: Cluster, rounds: int) -> None:
    """At most one change of the master a round; then it settles within 15 s, which may take one more."""
    master, leases = cluster.settle(), cluster.leases()
    for _ in range(rounds):
        cluster.lab.unplug(master)
        cluster.checker.watch(2)
        cluster.lab.heal()
        cluster.checker.watch(2)
    over = datetime.now(UTC)
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")
    cluster.settle()
    changes = cluster.checker.terms()[leases:]
    later = [change.time - over for change in changes if change.time > over]
    print(f"{len(changes)} changes in {rounds} rounds, of these {len(later)} after them")
    assert len(changes) - len(later) <= rounds
    assert len(later) <= 1
    assert all(after <= SETTLES for after in later)
    cluster.finish()
