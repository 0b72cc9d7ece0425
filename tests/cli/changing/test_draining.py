"""suspend, resume and maintenance choose the cluster's own manager, with the usual options and exit codes."""

import json

import pytest

from coroctl.cli import main
from coroctl.cli.commands import node_actions
from coroctl.cli.target import Target
from coroctl.control.draining.procedure import Draining
from tests.control.draining.test_proxmox import Proxmox, scene


@pytest.fixture
def proxmox(tmp_path, monkeypatch):
    cluster = Proxmox(tmp_path, scene("ha-healthy"))
    cluster.start = cluster.stop = lambda *_: None
    monkeypatch.setattr(Target, "snapshot", lambda _self: cluster.snapshot)
    monkeypatch.setattr(Target, "cluster", lambda _self: cluster)
    monkeypatch.setattr(node_actions, "node_list", lambda: cluster.snapshot)
    monkeypatch.setattr(Draining, "clock", staticmethod(cluster.draining.clock))
    monkeypatch.setattr(Draining, "pause", staticmethod(cluster.draining.pause))
    return cluster


@pytest.mark.parametrize("command", ["suspend", "maintenance"])
def test_a_dry_run_shows_the_command_and_runs_nothing(proxmox, capsys, command):
    assert main.main([command, "node3", "--dry-run"]) == 0
    assert "ha-manager crm-command node-maintenance enable node3" in capsys.readouterr().out
    assert not proxmox.ran


def test_a_patch_day(proxmox, capsys):
    proxmox.then(20, scene("ha-maintenance-on-node3"))
    assert main.main(["maintenance", "node3", "--yes", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["outcome"]["ok_to_stop"] == "yes"
    assert main.main(["maintenance", "--json"]) == 0
    [node] = json.loads(capsys.readouterr().out)["nodes"]
    assert (node["name"], node["vms_to_return"], node["may_be_switched_off"]) == ("node3", ["ct:102"], True)
    proxmox.then(60, scene("ha-healthy"))
    assert main.main(["resume", "node3", "--yes"]) == 0
    assert "node3 is in service" in capsys.readouterr().out


def test_a_timeout_is_unknown_and_names_what_is_left(proxmox, capsys):
    proxmox.then(20, scene("ha-maintenance-stuck-on-node1"))
    assert main.main(["maintenance", "node1", "--yes", "--timeout", "200"]) == 5
    assert "after 200 s mail (vm:100) is moving from node1" in capsys.readouterr().err


@pytest.mark.parametrize(
    "words",
    ["--all --run true --yes", "node3 --cold --yes", "node3 --end --leave-vms --yes", "node3 --expect 0:0:0 --yes"],
)
def test_what_does_not_fit_is_refused(proxmox, words):
    assert main.main(["maintenance", *words.split()]) == 4
    assert not proxmox.ran


def test_a_cluster_without_a_manager_is_sent_to_ok_to_stop(proxmox, capsys):
    proxmox.snapshot = proxmox.snapshot._replace(manager=None)
    assert main.main(["maintenance", "node1", "--yes"]) == 4
    assert "ok-to-stop" in capsys.readouterr().err
