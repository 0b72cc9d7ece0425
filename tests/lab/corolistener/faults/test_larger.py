"""Partitions of larger clusters: two and two of four, three and two of five."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module", params=[4, pytest.param(5, marks=pytest.mark.long(piece="variants"))])
def wanted(request: pytest.FixtureRequest) -> Wanted:
    return Wanted(token_ms=1000, nodes=request.param)


def test_a_split(cluster: Cluster) -> None:
    """The master is in the first half; of five, that is the smaller part. Of four, no part may have a master."""
    master = cluster.settle()
    others = [name for name in cluster.lab.names if name != master]
    smaller = [master, others[-1]]
    larger = [name for name in cluster.lab.names if name not in smaller]
    following = max(larger, key=cluster.priorities().__getitem__)
    cluster.lab.part(smaller, larger)
    cluster.unreachable(master, larger[0])
    if len(larger) > len(smaller):
        cluster.lab.wait(f"quorate@{following}")
        cluster.checker.wait_answer(following)
        cluster.wait_service(following, running=True)
    else:
        for name in cluster.lab.names:
            cluster.wait_role(name, "suspended")
            assert not cluster.has_address(name)
    for name in smaller:
        cluster.wait_role(name, "suspended")
    cluster.finish()
    cluster.lab.make_whole()
    cluster.settle()
    cluster.finish()
