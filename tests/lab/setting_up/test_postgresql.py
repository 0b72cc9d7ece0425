"""docs/guide/postgresql.md on two bare hosts with a witness: no acknowledged row is lost, whichever hosts go."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab import disk, installation
from coroctl.lab.host.run import run
from coroctl.lab.lifecycle import Wanted
from tests.checker.client import Client
from tests.lab.corolistener.services.writer import Writer
from tests.lab.recipes import page
from tests.lab.setting_up.bare_hosts import MARKS, STEP_S, BareHosts, bare_hosts
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.lab.fixtures import MakeLab

pytestmark = MARKS

_DATABASE = """
runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 <<'END'
CREATE USER lab PASSWORD 'lab';
CREATE DATABASE lab OWNER lab;
\\connect lab
CREATE TABLE numbers AS SELECT 0 AS number;
ALTER TABLE numbers OWNER TO lab;
CREATE FUNCTION node() RETURNS text SECURITY DEFINER RETURN rtrim(pg_read_file('/proc/sys/kernel/hostname'), chr(10));
END
"""
_ALLOW = "echo 'host lab lab all scram-sha-256' | tee -a /etc/postgresql/*/main/pg_hba.conf; sync -f /etc"


def set_up(lab: BareHosts) -> None:
    """Run the command of the recipe's page. node1 has a database with the row 0."""
    lab.install("postgresql", "node1", "node2")
    lab.shell(_DATABASE, "node1")
    lab.shell(_ALLOW, "node1", "node2")
    _, *words = page.command("postgresql", "coroctl init --hosts").replace("10.0.0.100", lab.plan.cloud_ip).split()
    lab.succeed(*words, "--single-copy-after-s", "20", "--package", str(lab.package()), "--yes")
    # The client takes psql from there.
    run(["cp", "-a", str(installation.unpacked("postgresql")), str(disk.packages(lab.plan))], timeout_s=STEP_S)


def check_rows(client: Client, writer: Writer) -> None:
    writer.stop()
    lost = {0, *(row.number for row in writer.acknowledged)} - set(map(int, client.query("SELECT * FROM numbers")))
    must_hold(not lost, f"these rows are lost: {sorted(lost)}")


@pytest.mark.long(piece="variants")
def test_no_row_is_lost_by_power_cuts_a_reinstalled_host_or_growing_from_one_node() -> None:
    with bare_hosts(5) as lab:
        set_up(lab)
        with Client(lab.plan) as client, Writer(client) as writer:
            assert writer.wait_rows() == "node1"
            lab.kill("node1")
            assert writer.wait_rows(not_on="node1") == "node2"
            lab.reinstall("node1")
            assert "listed already" in lab.succeed(*lab.adding("node1", through="node2"))
            lab.kill("node2")
            assert writer.wait_rows(not_on="node2") == "node1"

            lab.kill("node3")
            lab.wait_offline("node2", "node3", seen_from="node1")
            alone = ("coroctl", "serve-alone", "node2", "node3", "--yes")
            lab.until(lambda: lab.ask("node1", *alone, timeout_s=STEP_S).returncode == 0, 120, "serve-alone to agree")
            assert writer.wait_rows() == "node1"
            lab.succeed(*lab.adding("node4", through="node1"))
            lab.succeed(*lab.adding("node5", through="node1"), "--witness")
            lab.wait_ok("node5")
            lab.kill("node1")
            assert writer.wait_rows(not_on="node1") == "node4"
            check_rows(client, writer)


@pytest.mark.long(piece="variants")
def test_a_running_standby_is_removed_and_added_again(make_lab: MakeLab) -> None:
    lab = make_lab(Wanted(listener=True, ssh=True, service="postgresql-replicated", lease_ms=3000))
    page.wait_check(lab, "node2", 0)

    def change(line: str) -> str:
        return lab.run("node2", "coroctl", *line.split(), "--yes", timeout_s=STEP_S)

    assert "First, on node3" in change("node remove node3 --stop")
    assert lab.ask("node3", "pgrep", "-x", "postgres").stdout == ""
    assert "node 3" not in change("drill --dry-run")
    change(f"node add node3 {lab.plan.node('node3').addresses[0]} --nodeid 3 --set-up")
    assert [node["replica"]["state"] for node in lab.snapshot("node2")["nodes"]].count("following") == 2
    assert "pg_hba.conf" in lab.run("node3", "find", "/var/backups/coroctl-node-add")
    page.wait_check(lab, "node2", 0)
