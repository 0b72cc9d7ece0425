"""A failover on Debian 13, under the checker."""

from __future__ import annotations

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="debian13"), pytest.mark.timeout(3600)]


def test_the_nodes_are_debian_13_and_another_takes_over_when_the_master_loses_power(on_debian_13) -> None:
    failover = "tests/lab/corolistener/faults/test_power.py::test_the_master_loses_its_power"
    on_debian_13("tests/debian13/systems.py::test_a_node_is_debian_13_and_runs_the_package", failover)
