"""Random schedules that mix all features keep every promise."""

from __future__ import annotations

from itertools import combinations

import pytest

from coroctl.decision.settings import Fencing
from tests.safety import must_hold
from tests.schedules import schedule
from tests.schedules.mixed_schedule import EDITS, draw_mixed
from tests.sim.seeds import batches, quick
from tests.simulator.fault_types import Kind

FOUND_A_FAULT = (1798494205002, 1798494205689, 1798522922802)


@pytest.mark.parametrize("seeds", [quick(1), *map(quick, FOUND_A_FAULT), *batches(2, 600, size=25)])
def test_random_schedules(seeds):
    for seed in seeds:
        drawn = draw_mixed(seed)
        result, _ = schedule.run(drawn)
        must_hold(not result.violations, f"seed {seed}: {result.violations[:1]}\n{drawn}")


def features_of(drawn):
    kinds = {fault.kind for fault in drawn.faults}
    verbs = {fault.extra[0] for fault in drawn.faults if fault.kind is Kind.ASK}
    return {
        "database": drawn.replica_sync is not None,
        "witness": drawn.witness,
        "single copy": "SINGLE_COPY" in verbs,
        "VMs": drawn.vms,
        "fencing": drawn.fencing is not Fencing.NONE,
        "shared disk": bool(drawn.shared_disk),
        "node_check": Kind.CHECK in kinds,
        "short lease": drawn.lease_ms < 500,
        "slow disk": Kind.DISK_SLOW in kinds,
        "edit by hand": bool(kinds & EDITS),
        "restore": "RESTORE" in verbs,
        "change of nodes": bool(verbs & {"NODE_ADD", "NODE_REMOVE"}),
    }


def test_any_three_features_meet_in_some_schedule_with_a_fixed_seed():
    drawn = [features_of(draw_mixed(seed)) for seed in range(600)]
    apart = [three for three in combinations(drawn[0], 3) if not any(all(map(one.get, three)) for one in drawn)]
    assert not apart
