"""The commands that coroctl offers do what they say, in the real pcs, crmsh and Pacemaker."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING

import pytest

from coroctl.analysis.manager_commands import for_node, for_resource
from coroctl.lab import lifecycle
from coroctl.model import Manager, NodeId
from coroctl.sources.snapshot_json import from_json
from tests import foreign_clusters
from tests.lab.marks import VARIANT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow]
NODE = NodeId(3)


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    name = f"t{os.getpid()}-cmds"
    try:
        lab = foreign_clusters.pacemaker(name)
        lab.run("node1", "pcs", "stonith", "create", "fence", "fence_dummy", "--force", "--disabled", timeout_s=60)
        yield lab
    finally:
        lifecycle.down(name)


@pytest.mark.parametrize(
    "shells",
    [("pcs",), pytest.param(("crm",), marks=VARIANT), pytest.param((), marks=VARIANT)],
    ids=["pcs", "crmsh", "plain"],
)
def test_each_command_has_its_effect(lab: Lab, shells: tuple[str, ...]) -> None:
    def manager() -> Manager:
        found = from_json(json.loads(lab.run("node1", "coroctl", "status", "--json"))).manager
        return (found or Manager("", ()))._replace(shells=shells)

    def run(label: str, resource: str, done: Callable[[Manager], bool]) -> None:
        offered = for_resource(manager(), resource) if resource else for_node(manager(), NODE)
        line = next(one.line for one in offered if one.label == label)
        lab.run("node1", "sh", "-c", line, timeout_s=60)
        lab.until(lambda: done(manager()), 30, f"the effect of {line}")

    run("End standby", "", lambda now: now.state_of(NODE) == "online")
    run("Maintenance", "", lambda now: now.state_of(NODE) == "maintenance")
    run("End maintenance", "", lambda now: now.state_of(NODE) == "online")
    lab.run("node1", "crm_resource", "--ban", "--resource", "db-clone", "--node", "node3")
    run("Clear", "db", lambda now: not any(one.bans for one in now.resources))
    lab.run("node1", "crm_resource", "--fail", "--resource", "web", "--node", "node1")
    lab.until(lambda: any(one.fail_counts for one in manager().resources), 30, "a fail count")
    run("Clean up", "web", lambda now: not any(one.fail_counts for one in now.resources))
    run("Clean up", "fence", lambda now: not any(one.fail_counts for one in now.resources))
    lab.run("node1", "crm_resource", "--wait", timeout_s=60)
    assert "  command  pcs node standby node3" in lab.ask("node1", "coroctl", "ok-to-stop", "node3").stdout
    run("Standby", "", lambda now: now.state_of(NODE) == "standby")
