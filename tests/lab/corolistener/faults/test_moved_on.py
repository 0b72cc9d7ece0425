"""The cluster's file changes while a node is away or hangs. Thereafter one node serves, and nobody has to help."""

from __future__ import annotations

import re
import shutil
from typing import TYPE_CHECKING, Any

import pytest

from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests.checker.recorder import now_us
from tests.lab.corolistener.changes import Asking, Files
from tests.lab.marks import VARIANT

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster
    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow]

SERVES_S = 15
WATCHED_S = 5
"""Longer than a lease and the time for which a started node does not vote."""


@pytest.fixture
def listening_lab(make_lab: MakeLab, nodes: int) -> Lab:
    """Each test gets a lab of its own, because it leaves the cluster changed."""
    return make_lab(Wanted(nodes=nodes, listener=True))


def settle_in_time(cluster: Cluster, since: int) -> str:
    """Wait until there is one master; its name."""
    master = cluster.settle()
    took_s = cluster.checker.own_s(since)
    print(f"{master} is the only master {took_s:.1f} s after the last fault")
    assert took_s <= SERVES_S
    return master


@pytest.mark.parametrize("nodes", [3, pytest.param(5, marks=pytest.mark.long(piece="repetitions"))])
def test_the_new_master_dies_before_the_old_one_is_back(cluster: Cluster) -> None:
    """The new master has raised its priority. Half of the nodes that are left have that file, half the former one."""
    files = Files(cluster)
    files.wait_same()
    old = cluster.settle()
    version, following = files.version(old), cluster.best(without=old)
    others = [name for name in cluster.lab.names if name not in (old, following)]
    half = len(others) // 2
    away, here = [old, *others[:half]], others[half:]
    cluster.lab.isolate(*away)
    cluster.unreachable(old, following)
    files.wait_same(following, *here, beyond=version)
    cluster.lab.kill(following)
    for name in (*away, *here):
        cluster.wait_role(name, "suspended")
    assert {files.version(name) for name in away} == {version}
    cluster.checker.prove(f"{following} is off; {away} have version {version}, {here} {files.version(here[0])}")

    cluster.lab.heal()
    settle_in_time(cluster, now_us())
    files.wait_same(*away, *here, beyond=version)
    files.insist_one_file_a_version()
    cluster.finish()


@VARIANT
@pytest.mark.parametrize("nodes", [6])
def test_a_node_comes_back_after_half_of_the_cluster_was_removed(cluster: Cluster) -> None:
    """It knows only the list of all six."""
    files = Files(cluster)
    away = "node2"
    cluster.lab.kill(away)
    cluster.lab.wait(f"{away}=left")
    for name in ("node6", "node5", "node4"):
        remove(cluster, name)
        cluster.lab.kill(name)
    # corosync takes some seconds to go on without a node that still ran when it was removed.
    wait_counted(cluster, "node1", "node3")
    cluster.lab.wait("node1=joined", "node3=joined", "quorate@node1", "quorate@node3")
    master = cluster.settle()
    cluster.checker.mark()
    assert b"node6" in files.file(away)
    cluster.checker.prove(f"{away} has version {files.version(away)}, {master} {files.version(master)}")

    cluster.lab.start(away)
    since = now_us()
    cluster.wait_role(away, "S")
    assert settle_in_time(cluster, since) == master
    cluster.checker.watch(WATCHED_S)
    files.wait_same(*cluster.on())
    cluster.finish(silence_ms=200, answered=(master,))


@VARIANT
@pytest.mark.parametrize("nodes", [5])
def test_new_nodes_that_get_the_file_first_elect_nobody(cluster: Cluster) -> None:
    """Two nodes become five. The new ones are a majority by the new file, which the two old ones do not have yet."""
    files, new = Files(cluster), ("node5", "node4", "node3")
    for name in new:
        remove(cluster, name)
        cluster.lab.kill(name)
    wait_counted(cluster, "node1", "node2")
    cluster.lab.wait("quorate@node1", "quorate@node2")
    master = cluster.settle()
    edited = re.sub(rb"config_version: \d+", b"config_version: 99", files.file("node5"))
    for name in new:
        (files.disk(name) / "etc/corosync/corosync.conf").write_bytes(edited)
        shutil.rmtree(files.disk(name) / "var/lib/corolistener")
    cluster.checker.mark()
    for name in new:
        cluster.lab.start(name)
    cluster.lab.wait("quorate@node3")
    for name in new:
        cluster.wait_role(name, "suspended")
    cluster.checker.watch(WATCHED_S)
    cluster.checker.prove(f"{', '.join(new)} run with version 99, the others with {files.version(master)}")
    cluster.finish(silence_ms=200, answered=(master,))


def remove(cluster: Cluster, name: str) -> None:
    """As an operator who asks again while it is refused, and who looks at the file if the answer is unknown."""

    def removed() -> bool:
        cluster.lab.ask("node1", "coroctl", "node", "remove", name, "--yes", timeout_s=90)
        return f"name: {name}\n".encode() not in Files(cluster).file("node1")

    cluster.lab.until(removed, 120, f"{name} to be removed")


@VARIANT
@pytest.mark.parametrize("nodes", [4])
def test_a_vote_moves_while_the_masters_corosync_hangs(cluster: Cluster) -> None:
    """Then a cut: one half is a majority by the votes that the master has loaded, the other one by the new votes."""
    master = cluster.settle()
    second, third, fourth = (name for name in cluster.lab.names if name != master)
    cluster.edit(lambda text: with_two_votes(text, cluster.nodeid(second)))
    wait_counted(cluster, *cluster.lab.names)
    with cluster.checker.frozen(master, "corosync"):
        cluster.lab.wait(f"{master}=left@{third}")
        cluster.edit(lambda text: with_two_votes(text, cluster.nodeid(third)), at=third)
        wait_counted(cluster, second, third, fourth)
        assert cluster.has_address(master)
        cluster.lab.part([master, second], [third, fourth])
        cluster.unreachable(second, third)
        until(lambda: bool(cluster.checker.answering() & {third, fourth}), 60, f"{third} or {fourth} to serve")
    cluster.lab.heal()
    settle_in_time(cluster, now_us())
    cluster.lab.wait("formed")
    cluster.finish()


@VARIANT
@pytest.mark.parametrize("nodes", [3])
def test_a_file_edited_everywhere_counts_though_its_version_was_not_raised(cluster: Cluster) -> None:
    """One node gets three votes of five. Without that, the two others would be a majority."""
    master = cluster.settle()
    Files(cluster).wait_same()
    before = {name: configuration(cluster, name)["loaded"] for name in cluster.lab.names}
    votes = f"s/nodeid: {cluster.nodeid(master)}$/&\\n    quorum_votes: 3/"
    for name in cluster.lab.names:
        cluster.shell(name, f"sed -i '{votes}' /etc/corosync/corosync.conf")
    cluster.shell(master, "corosync-cfgtool -R")

    def counts(name: str) -> bool:
        answer = configuration(cluster, name)
        return bool(before[name] != answer["loaded"] == answer["current"] and answer["lists"] == 1)

    until(lambda: all(counts(name) for name in cluster.lab.names), 60, "the edited file to count on all nodes")
    assert {configuration(cluster, name)["loaded"]["version"] for name in cluster.lab.names} == {
        before[master]["version"]
    }
    for name in cluster.lab.names:
        if name != master:
            cluster.lab.kill(name)
    cluster.checker.prove(f"only {cluster.on()} has power; its file is {configuration(cluster, master)['loaded']}")
    cluster.checker.watch(WATCHED_S)
    assert cluster.settle() == master
    cluster.finish(silence_ms=200, answered=(master,))


def configuration(cluster: Cluster, name: str) -> dict[str, Any]:
    """What that node's daemon says of the file that it has loaded, and of the cluster's."""
    answer: dict[str, Any] = Asking(cluster, name).told()["configuration"]
    return answer


def with_two_votes(text: str, nodeid: int) -> str:
    """The file in which that node has two votes, and each other one has one."""
    text = re.sub(r" *quorum_votes: 2\n", "", text)
    text = re.sub(r"expected_votes: \d+", "expected_votes: 5", text)
    return text.replace(f"nodeid: {nodeid}\n", f"nodeid: {nodeid}\n    quorum_votes: 2\n")


def wait_counted(cluster: Cluster, *names: str) -> None:
    """Until the votes that count on these nodes are those of the file on their disks."""
    version = Files(cluster).version(names[0])

    def counted() -> bool:
        received = [configuration(cluster, name) for name in names]
        return all(one["loaded"]["version"] == version and one["lists"] == 1 for one in received)

    until(counted, 60, f"the votes of version {version} to count")
