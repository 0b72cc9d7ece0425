"""coroctl beside a real Pacemaker, on a cluster as `pcs cluster setup` makes it."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING

import pytest

from coroctl.lab import lifecycle
from tests import foreign_clusters

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture
def lab() -> Iterator[Lab]:
    name = f"t{os.getpid()}-pcmk"
    try:
        yield foreign_clusters.pacemaker(name)
    finally:
        lifecycle.down(name)


def test_what_pacemaker_knows_is_told(lab: Lab) -> None:
    assert "web is running on: node" in lab.run("node1", "crm_resource", "--resource", "web", "--locate")
    status = json.loads(lab.run("node1", "coroctl", "status", "--json"))
    assert status["manager"]["facts"]["DC"] == lab.run("node1", "crmadmin", "--dc_lookup", "--quiet").strip()
    check = lab.ask("node1", "coroctl", "check", "-v")
    assert check.returncode == 1
    assert "[pacemaker.standby] node3 is in standby" in check.stdout
    assert "[pacemaker.failed-action] a resource action failed: web_monitor_2000 on node" in check.stdout
    assert "corolistener" not in check.stdout
