"""Debian's Patroni and etcd, set up as docs/guide/patroni.md says."""

from __future__ import annotations

import json
import time

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.known import RECIPES
from coroctl.recipes.recipe import filled
from tests.lab.recipes import page
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(600)]

PATRONICTL = ("patronictl", "-c", "/etc/coroctl-patroni")


@pytest.fixture(scope="module")
def lab():
    """Set up as the page says."""
    with page.lab_with("patroni", set_up=False) as lab:
        page.follow(lab, "patroni")
        script = filled(RECIPES["patroni"].lab.after, {"CLOUD_IP": lab.plan.cloud_ip})
        lab.run("node1", "sh", "-ec", script, timeout_s=240)
        yield lab


def query(lab, client, statement):
    url = f"postgresql://lab:lab@{lab.plan.cloud_ip}/lab?connect_timeout=2&target_session_attrs=read-write"
    return lab.ask(client, "psql", "-XAtq", "-c", statement, url).stdout.strip()


def wait_roles(lab):
    """Return the names of the primary, the synchronous replica and the other one."""

    def roles():
        members = json.loads(lab.ask("node1", *PATRONICTL, "list", "-f", "json").stdout or "[]")
        found = {member["Role"]: member["Member"] for member in members if member["State"] in ("running", "streaming")}
        return tuple(found[role] for role in ("Leader", "Sync Standby", "Replica")) if len(found) == 3 else None

    return until(roles, 180, "Patroni to have a primary and two replicas", every_s=2)


def wait_primary(lab, client, name):
    began = time.monotonic()
    until(lambda: query(lab, client, "SELECT node()") == name, 120, f"{name} to take writes", every_s=0.2)
    print(f"{name} took writes after {time.monotonic() - began:.1f} s")


def test_the_page_leads_to_a_cluster_without_alarms(lab):
    primary, *replicas = wait_roles(lab)
    assert primary in lab.run("node1", *page.command("patroni", "patronictl").split())
    wait_primary(lab, "node1", primary)
    page.wait_check(lab, replicas[0], 0, "SERVING")
    reasons = {primary: None, **dict.fromkeys(replicas, "not-selected")}
    lab.until(lambda: page.barred(lab, primary) == reasons, 60, f"the reasons {reasons}")
    refused = lab.ask(primary, "coroctl", "promote", replicas[0], "--yes")
    assert (refused.returncode, "node_check" in refused.stdout + refused.stderr) == (4, True)


@pytest.mark.long(piece="variants")
def test_the_virtual_ip_follows_a_switchover(lab):
    _, following, third = wait_roles(lab)
    lab.run(third, *PATRONICTL, "switchover", "--candidate", following, "--force", timeout_s=90)
    wait_primary(lab, third, following)


def test_the_virtual_ip_waits_for_patroni_after_a_power_failure(lab):
    primary, following, third = wait_roles(lab)
    wait_primary(lab, third, primary)
    assert query(lab, third, "INSERT INTO numbers VALUES (1) RETURNING number") == "1"
    marks = len(lab.log(third))
    lab.kill(primary)
    wait_primary(lab, third, following)
    rows = until(lambda: query(lab, third, "SELECT count(*) FROM numbers") or None, 60, "an answer")
    must_hold(rows == "1", "the acknowledged row is lost")
    assert not [line for line in lab.log(third)[marks:] if "add address" in line]
