"""Forecasts from random states, compared with what the full simulator then does, with all its heartbeats."""

from __future__ import annotations

from random import Random

import pytest

from coroctl.analysis.forecast.values import Question
from coroctl.decision.events import NodeChecked, Uplink
from coroctl.decision.lease_types import Reason
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.settings import Fencing
from coroctl.decision.vms.types import Seen
from coroctl.sim.clock import SECOND
from tests.forecast.clusters import FENCED, ask, running

QUICK = 4


def random_cluster(random):
    nodes = random.choice((3, 3, 4, 5))
    fencing = random.choice((Fencing.AGENT, Fencing.AGENT, Fencing.WATCHDOG, Fencing.NONE))
    sync = random.choice((None, None, None, 1))
    sizes = [] if sync else [random.choice((512, 2000, 9000, 21_000)) + number for number in range(random.randrange(9))]
    vms = [(f"vm{number}", 1 + (number + random.randrange(2)) % nodes, mib) for number, mib in enumerate(sizes)]
    settings = FENCED._replace(
        fencing=fencing, takeover_waits=random.random() < 0.2, service_first=random.random() < 0.2, replica_sync=sync
    )
    prios = [random.choice((0, 10, 10, 20, 30, 40)) for _ in range(nodes - 1)]
    prios.insert(random.randrange(nodes), 25)
    watchdog_s = 5 if fencing is Fencing.WATCHDOG else 0
    cluster = running(nodes, vms, settings, seed=random.randrange(1000), watchdog_s=watchdog_s, prios=prios)
    standbys = [node for node in cluster.sim_nodes.values() if node is not cluster.holder()]
    for node in random.sample(standbys, random.randrange(3)):
        trouble(random, cluster, node, owns_vms=any(owner == node.node for _, owner, _ in vms))
    return cluster


def trouble(random, cluster, node, *, owns_vms):
    match random.randrange(4):
        case 0:
            cluster.ask(cluster.holder().node, ChangeKind.SUSPEND, node.node)
        case 1:
            node.deliver(NodeChecked(Reason.CHECK_FAILED))
        case 2 if not owns_vms and len(cluster.corosync.alive()) == len(cluster.sim_nodes):
            node.power_off()
            cluster.run(3 * SECOND)
        case _:
            node.deliver(Uplink(carrier=False))
    cluster.run(SECOND)


def places(cluster):
    return {
        name: node
        for node, sim_node in cluster.sim_nodes.items()
        for name, vm in sim_node.vm_core.hypervisor.all.items()
        if vm.domain.seen is Seen.RUNNING
    }


def seconds_until(cluster, since, node, text):
    return (
        next(at - since for at, where, said in cluster.events if at >= since and (where, said) == (node, text)) / SECOND
    )


@pytest.mark.parametrize(
    "seed", [*range(QUICK), *(pytest.param(seed, marks=pytest.mark.long(piece="seeds")) for seed in range(QUICK, 300))]
)
def test_the_forecast_comes_true(seed):
    random = Random(seed)  # noqa: S311
    cluster = random_cluster(random)
    master, alive = cluster.holder().node, cluster.corosync.alive()
    lost = {master if random.random() < 0.6 else random.choice(alive)}
    lost |= {random.choice(alive)} if random.random() < 0.2 else set()
    found = ask(cluster, Question(lost=tuple(lost)))
    expected = places(cluster) | {move.name: move.target for move in found.moves}

    since = cluster.timeline.now
    for node in lost:
        cluster.sim_nodes[node].power_off()
    cluster.run((24 if cluster.template.fencing is Fencing.WATCHDOG else 11) * SECOND)

    serving = [node for node, one in cluster.sim_nodes.items() if one.services.service_runs]
    assert serving == ([found.service.after] if found.service.after else [])
    assert places(cluster) == {name: node for name, node in expected.items() if node}
    if serving and serving != [master]:
        took = seconds_until(cluster, since, serving[0], "the address answers")
        assert found.service.downtime_s == pytest.approx(took, rel=0.1)
    for move in found.moves:
        if move.target:
            took = seconds_until(cluster, since, move.target, f"machine {move.name} is running")
            assert move.after_s == pytest.approx(took, rel=0.1)
