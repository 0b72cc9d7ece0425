"""The master loses power."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker import proof

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

TAKEOVER_MS = 2500


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    """corosync's default token: the lease does not wait for corosync to notice."""
    return Wanted()


def power_off(cluster: Cluster) -> float:
    """Power the master off once, and return the downtime of the virtual IP in ms."""
    master = cluster.make_whole()
    following = cluster.best(without=master)
    cluster.checker.mark()
    cluster.lab.kill(master)
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")
    cluster.checker.wait_answer(following)
    assert cluster.settle() == following
    return cluster.finish(answered=(master, following)).own_silence_ms


def test_the_master_loses_its_power(cluster: Cluster) -> None:
    assert power_off(cluster) <= TAKEOVER_MS
