"""The simulated corosync reports what the real one does."""

from __future__ import annotations

import pytest

from coroctl.sim.clock import SECOND
from tests.corosync_reports import GONE, RECORDINGS, WHOLE, drop_repetitions
from tests.schedules.scenario import build, parse


@pytest.mark.parametrize("name", RECORDINGS)
def test_the_simulated_corosync_reports_as_recorded(name):
    recording = RECORDINGS[name]
    cluster = build(parse(f"cluster nodes=3\n8 {recording.fault}"))
    cluster.run(20 * SECOND)
    reports = {node: [WHOLE] for node in (1, 2, 3)}
    for line in cluster.events:
        if line.text == "corosync is gone":
            reports[line.node].append(GONE)
        elif line.text.startswith("corosync: "):
            reports[line.node].append(line.text.removeprefix("corosync: "))
    assert [drop_repetitions(seen) for seen in reports.values()] == [recording.own, recording.others, recording.others]
