"""Faults that end within the lease interrupt none of several addresses."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.lab.corolistener.faults import test_kills
from tests.lab.corolistener.faults.test_several_addresses import SEVERAL

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants")]


@pytest.fixture(scope="module")
def wanted():
    """A busy machine may need longer than the default lease to start a daemon again."""
    return replace(SEVERAL, lease_ms=6000)


def test_the_masters_daemon_is_killed(cluster):
    test_kills.test_the_masters_daemon_is_killed(cluster)


def test_the_daemon_is_frozen_for_less_than_a_lease(cluster):
    test_kills.test_the_daemon_is_frozen_for_less_than_a_lease(cluster)
