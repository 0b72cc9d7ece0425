"""`takeover_waits: fence`: nobody takes the cluster address before the former master surely has no power."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.fencing.fencing import Mode
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.cluster import CONF
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, fencing="agent")


def waiting(cluster: Cluster) -> str:
    """The master of a cluster whose file says so."""
    if "takeover_waits" not in cluster.lab.run(cluster.lab.names[0], "cat", CONF):
        cluster.edit(lambda text: text.replace("fencing: agent", "fencing: agent\n    takeover_waits: fence"))
    return cluster.make_whole()


def test_the_next_master_waits_until_the_former_one_is_fenced(cluster: Cluster) -> None:
    master = waiting(cluster)
    following, marks = cluster.best(without=master), cluster.marks()
    cluster.lab.treat(master, Mode.FAIL)
    cluster.lab.isolate(master)
    cluster.unreachable(master, following)
    cluster.wait_fencing_failed(following, since=marks)
    assert not cluster.checker.answering()
    cluster.wait_line(following, "alarm", "the failover waits", since=marks)
    cluster.lab.treat(master, Mode.OK)
    cluster.checker.wait_answer(following)
    must_hold(not cluster.lab.is_on(master), f"{following} serves, although {master} still has power")
    cluster.wait_line(following, "fenced", since=marks)
    cluster.finish(answered=(master, following))


def test_a_master_that_was_stopped_cleanly_needs_no_fence(cluster: Cluster) -> None:
    master, marks = waiting(cluster), cluster.marks()
    cluster.lab.run(master, "systemctl", "stop", "corolistener", timeout_s=60)
    cluster.checker.prove(f"the daemon of {master} was stopped")
    following = cluster.wait_holder()
    assert following != master
    assert not cluster.lines(following, "fencing", since=marks)
    cluster.finish(answered=(master, following))
