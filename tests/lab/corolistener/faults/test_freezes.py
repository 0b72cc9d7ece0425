"""corosync, corolistener or a whole node freezes, and later resumes."""

from __future__ import annotations

import random
import time
from typing import TYPE_CHECKING

import pytest

from tests.checker.recorder import now_us

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

LONG = pytest.mark.long(piece="repetitions")
SHORT_S = 5
TAKEOVER_MS = 2500
"""Most of it is no silence: the frozen master's address answers until its lease has run out."""
KILL_S = 5


def drawn() -> random.Random:
    """With its seed printed, so that a run can be done again."""
    seed = time.time_ns()
    print(f"seed {seed}")
    return random.Random(seed)  # noqa: S311 - a schedule is no secret


def freeze(cluster: Cluster, what: str, seconds: float) -> str:
    """On the master; who is the master in the end."""
    master = cluster.settle()
    with cluster.checker.frozen(master, what):
        cluster.checker.watch(seconds)
    cluster.lab.make_whole()
    return cluster.settle()


@pytest.mark.parametrize("seconds", [SHORT_S, pytest.param(16, marks=LONG), pytest.param(60, marks=LONG)])
def test_corosync_is_frozen(cluster: Cluster, seconds: float) -> None:
    freeze(cluster, "corosync", seconds)
    cluster.finish()


@pytest.mark.parametrize("seconds", [SHORT_S, pytest.param(15, marks=pytest.mark.slow), pytest.param(60, marks=LONG)])
def test_the_daemon_is_frozen(cluster: Cluster, seconds: float) -> None:
    master = cluster.settle()
    following = cluster.best(without=master)
    with cluster.checker.frozen(master, "corolistener"):
        cluster.checker.wait_answer(following)
        cluster.wait_service(master, running=False, timeout_s=KILL_S)
        cluster.checker.watch(seconds - 3)
    assert cluster.settle() == following
    report = cluster.finish(silence_ms=TAKEOVER_MS, answered=(master, following))
    cluster.order_of(report, ended=master, began=following)


def test_the_whole_node_is_frozen(cluster: Cluster) -> None:
    """Its manager cannot be killed while nothing runs there; its address is silent all the same."""
    master = cluster.settle()
    following = cluster.best(without=master)
    with cluster.checker.frozen(master):
        cluster.checker.wait_answer(following)
        cluster.checker.watch(SHORT_S - 3)
    thawed = now_us()
    cluster.wait_service(master, running=False)
    assert cluster.checker.own_s(thawed) <= 1
    cluster.lab.make_whole()
    assert cluster.settle() == following
    cluster.finish(silence_ms=TAKEOVER_MS, answered=(master, following))


@LONG
@pytest.mark.parametrize("seconds", [16, 60])
def test_the_whole_node_is_frozen_for_longer(cluster: Cluster, seconds: float) -> None:
    freeze(cluster, "all", seconds)
    cluster.finish()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("what", "rounds"),
    [
        ("all", 2),
        pytest.param("corolistener", 30, marks=[LONG, pytest.mark.timeout(1800)]),
        pytest.param("all", 20, marks=[LONG, pytest.mark.timeout(1800)]),
    ],
)
def test_the_master_is_frozen_at_any_moment(cluster: Cluster, what: str, rounds: int) -> None:
    """Between deciding and acting, too. The moments are random, and the seed is printed."""
    chance = drawn()
    for _ in range(rounds):
        cluster.checker.watch(chance.uniform(0, 1))
        freeze(cluster, what, chance.uniform(0.5, 4))
    cluster.finish()
