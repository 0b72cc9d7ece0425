"""An incident says so if its node was in maintenance."""

import pytest

from coroctl.analysis.history.incidents import text
from tests.incidents.logs import Cluster


@pytest.mark.parametrize(
    ("marks", "summary"),
    [
        ({10: "3 (out since=7.42)"}, "node3 went offline during maintenance"),
        ({10: "3 (out)", 20: "3 (off)"}, "node3 failed"),
        ({10: "3 (queued)"}, "node3 failed"),
        ({10: "2 (out)"}, "node3 failed"),
        ({200: "3 (out)"}, "node3 failed"),
    ],
)
def test_only_a_maintenance_at_that_time_explains_an_absence(marks, summary):
    cluster = Cluster().lose(100, [1, 2], [3])
    for at, mark in marks.items():
        cluster.event(at, 1, f'changed what="mark {mark}"')
    [incident] = cluster.analysis([1, 2]).incidents
    assert text.summary(incident) == f"{summary}; still offline"
