"""A node that has failed gets the role without --force only if the operator names it."""

import pytest

from coroctl.changes import ChangeKind, Verdict
from tests.daemon.preflight.test_replicas import HEALTHY, check, following, preflight

PLAIN = "cluster nodes=3 lease=1000\nend 6"


def failing(result):
    return [failure.name for failure in result.failing(())]


@pytest.mark.parametrize("code", ["SERVICE", "PROMOTION", "HAS_FAILED", "DRILL_FAILED"])
def test_a_promotion_warns_and_a_suspension_of_the_master_is_refused(code):
    alarms = {2: [(code, "exit 1")]}
    promotion = preflight(PLAIN, ChangeKind.PROMOTE, 2, at=1, alarms=alarms)
    assert (failing(promotion), check(promotion, "manager")[0]) == ([], Verdict.WARN)
    suspension = preflight(PLAIN, ChangeKind.SUSPEND, 1, at=1, alarms=alarms)
    assert failing(suspension) == ["successor"]
    assert not suspension.failing({"successor"})
    assert "the service may fail there" in str(suspension.effects)


@pytest.mark.parametrize("node", [1, 2, 3])
def test_a_failed_node_that_is_not_next_stops_no_suspension(node):
    assert failing(preflight(PLAIN, ChangeKind.SUSPEND, node, at=1, alarms={3: [("SERVICE", "exit 1")]})) == []


@pytest.mark.parametrize("node", [1, 2, 3])
def test_any_of_three_database_hosts_can_be_suspended(node):
    assert failing(preflight(HEALTHY, ChangeKind.SUSPEND, node, following(0))) == []
