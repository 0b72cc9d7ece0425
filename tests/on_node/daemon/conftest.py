"""Fixtures of the daemon's tests on a node."""

from __future__ import annotations

import pytest

from tests.on_node.daemon.units import Units, systemctl


@pytest.fixture(scope="module")
def _no_guard():
    """The members' drop-ins would start the node's guard, which would act on the tests' run files."""
    systemctl("mask", "--runtime", "corolistener-guard.service")
    yield
    systemctl("unmask", "--runtime", "corolistener-guard.service")


@pytest.fixture
def units(_no_guard):
    made = Units()
    yield made
    made.remove()
