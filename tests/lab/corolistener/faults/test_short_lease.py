"""The master loses power, with a short lease: lease_ms 800, heartbeat_ms 160."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.faults.test_power import power_off

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants")]

TAKEOVER_MS = 1200


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    """corosync's default token."""
    return Wanted(lease_ms=800, heartbeat_ms=160)


def test_the_master_loses_its_power(cluster: Cluster) -> None:
    assert power_off(cluster) <= TAKEOVER_MS
