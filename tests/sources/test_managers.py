"""What Pacemaker and Proxmox VE tell: recorded answers of the one, files in the format of the other."""

from __future__ import annotations

import json
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from coroctl.analysis.alarms import Kind, alarms
from coroctl.cli.commands import status
from coroctl.model import Manager, MissingData, NodeId, NodeStatus, Snapshot
from coroctl.sources.live import Watch
from coroctl.sources.managers import reader
from coroctl.sources.managers.pacemaker import status as pacemaker
from coroctl.sources.managers.proxmox.local import Reader
from coroctl.sources.managers.reader import ManagerReader
from coroctl.sources.run_command import ProgramFailed
from coroctl.tui.presenters import node as node_presenter
from coroctl.tui.presenters import overview
from tests.alarms.build import NOW, ONE, TWO, WELL
from tests.tui.test_presenters import view

RECORDED = Path(__file__).parents[1] / "data/pacemaker"
PLAIN = WELL._replace(mastership=None, nodes=tuple(node._replace(role=None, prio=None) for node in WELL.nodes))
"""A cluster without corolistener."""


def recorded(name: str) -> Manager | None:
    return pacemaker.read((RECORDED / f"{name}.xml").read_text())


def beside(manager: Manager | None) -> Snapshot:
    """The cluster in which corosync agrees with the manager about the nodes that are offline."""
    gone = {one.node for one in manager.nodes if one.state == "offline"} if manager else set()
    nodes = tuple(one._replace(status=NodeStatus.LEFT) if one.nodeid in gone else one for one in PLAIN.nodes)
    return PLAIN._replace(manager=manager, nodes=nodes)


def told(manager: Manager | None, *, quorate: bool = True) -> dict[str, str]:
    """The cluster manager's alarms, by their codes."""
    found = alarms(beside(manager)._replace(quorate=quorate), NOW)
    return {alarm.code: alarm.text for alarm in found if alarm.kind in (Kind.PACEMAKER, Kind.PROXMOX)}


@pytest.mark.parametrize(
    ("name", "states", "found"),
    [
        ("starting", [], {"no-dc": "Pacemaker has no DC: no resource is started, moved or recovered"}),
        ("healthy", ["online", "online", "online"], {}),
        ("standby", ["online", "standby", "online"], {"standby": "node2 is in standby: it runs no resources"}),
        (
            "node-maintenance",
            ["maintenance", "online", "online"],
            {"maintenance": "node1 is in maintenance: Pacemaker does not monitor its resources"},
        ),
        (
            "maintenance",
            ["online", "online", "online"],
            {"maintenance-mode": "Pacemaker is in maintenance mode: it does not start, stop or monitor resources"},
        ),
        (
            "failed-action",
            ["online", "online", "online"],
            {"failed-action": "a resource action failed: app_monitor_3000 on node3: not running"},
        ),
        (
            "unclean",
            ["online", "online", "unclean"],
            {
                "unclean": "node3 is unclean: its resources start nowhere else until it is fenced",
                "fencing-failed": "Pacemaker could not fence node3",
            },
        ),
        ("fenced", ["online", "online", "offline"], {}),
        (
            "stopped-elsewhere",
            ["online", "pending", "offline"],
            {"pending": "Pacemaker is not running on node2, or has not joined yet"},
        ),
    ],
)
def test_a_recorded_state_of_pacemaker(name: str, states: list[str], found: dict[str, str]) -> None:
    manager = recorded(name)
    assert manager is not None
    assert [one.state for one in manager.nodes] == states
    assert told(manager) == {f"pacemaker.{code}": text for code, text in found.items()}


def test_what_pacemaker_says_of_itself() -> None:
    manager = recorded("fenced")
    assert manager is not None
    assert manager.summary == "Pacemaker: DC node2, fencing on, last fencing node3 success 2026-12-21 12:00"


def test_fencing_that_is_off_is_told_under_both_names_of_the_option() -> None:
    text = (RECORDED / "healthy.xml").read_text()
    for name in ("stonith-enabled", "fencing-enabled"):
        off = pacemaker.read(text.replace('stonith-enabled="true"', f'{name}="false"'))
        assert list(told(off)) == ["pacemaker.no-fencing"]


def test_where_pacemaker_does_not_run_there_is_none() -> None:
    assert recorded("stopped") is None
    with pytest.raises(ProgramFailed, match="Insufficient privileges"):
        recorded("denied")


def test_a_frozen_pacemaker_is_an_alarm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = tmp_path / "crm_mon"
    program.write_text("#!/bin/sh\nexec sleep 60\n")
    program.chmod(0o755)
    monkeypatch.setattr(pacemaker, "PROGRAM", str(program))
    text = "Pacemaker does not respond on this node: it is frozen or gets no CPU time"
    assert pacemaker.ask(0.05, tmp_path) is None, "it is only installed"
    (tmp_path / "proc/7").mkdir(parents=True)
    (tmp_path / "proc/7/stat").write_text(f"7 (pacemakerd) T {'0 ' * 21}")
    assert told(pacemaker.ask(0.05, tmp_path)) == {"pacemaker.silent": text}


MEMBERS = """\
{{
"nodename": "pve1",
"version": 12,
"cluster": {{ "name": "home", "version": 7, "nodes": 3, "quorate": 1 }},
"nodelist": {{
  "pve1": {{ "id": 1, "online": 1, "ip": "10.0.0.1"}},
  "pve2": {{ "id": 2, "online": 1, "ip": "10.0.0.2"}},
  "pve3": {{ "id": 3, "online": {online}, "ip": "10.0.0.3"}}
  }}
}}
"""
"""As cfs_create_memberlist_msg in pve-cluster writes it."""
CONF = "totem {\n  version: 2\n  config_version: 7\n}\n"


class Proxmox:
    """The files of a node of Proxmox VE, in which HA runs one VM on each of three nodes."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.pve = root / "etc/pve"
        for name in ("pve1", "pve2", "pve3"):
            self.write(f"nodes/{name}/lrm_status", self.lrm())
        self.write(".members", MEMBERS.format(online=1))
        self.write("corosync.conf", CONF)
        self.write(".vmlist", {"ids": {f"10{n}": {"node": f"pve{n}", "type": "qemu"} for n in (1, 2, 3)}})
        for n in (1, 2, 3):
            self.write(f"nodes/pve{n}/qemu-server/10{n}.conf", "memory: 512\n")
        (root / "etc/corosync").mkdir()
        (root / "etc/corosync/corosync.conf").write_text(CONF)
        self.manager()

    def write(self, name: str, content: str | dict[str, Any]) -> None:
        (self.pve / name).parent.mkdir(parents=True, exist_ok=True)
        (self.pve / name).write_text(content if isinstance(content, str) else json.dumps(content))

    def lrm(self, **how: object) -> dict[str, object]:
        return {"state": "active", "mode": "active", "results": {}, "timestamp": int(time.time()), **how}

    def manager(self, **how: object) -> None:
        """Write what the HA master writes."""
        services = {
            f"vm:10{number}": {"node": f"pve{number}", "state": "started", "running": 1, "uid": "x"}
            for number in (1, 2, 3)
        }
        nodes = {"pve1": "online", "pve2": "online", "pve3": "online"}
        status = {"master_node": "pve2", "timestamp": int(time.time()), "node_status": nodes}
        self.write("ha/manager_status", {**status, "service_status": services, **how})

    def read(self) -> Manager:
        found = Reader(self.root).read()
        assert found is not None
        return found


@pytest.fixture
def pve(tmp_path: Path) -> Proxmox:
    return Proxmox(tmp_path)


def test_a_healthy_proxmox(pve: Proxmox) -> None:
    found = pve.read()
    expected = "Proxmox VE: HA master pve2, fencing armed, /etc/pve writable, corosync.conf version 7"
    assert found.summary == expected
    assert [(one.node, one.state) for one in found.nodes] == [(1, "active"), (2, "active"), (3, "active")]
    assert told(found) == {}


def test_where_ha_has_no_vms_nothing_is_missing(pve: Proxmox) -> None:
    pve.manager(service_status={}, timestamp=1)
    pve.write("nodes/pve1/lrm_status", pve.lrm(state="wait_for_agent_lock"))
    found = pve.read()
    assert found.summary.startswith("Proxmox VE: HA master pve2 (idle), fencing standby")
    assert found.state_of(ONE) == "idle"
    assert told(found) == {}
    (pve.pve / "ha/manager_status").unlink()
    assert pve.read().summary.startswith("Proxmox VE: HA not used, /etc/pve writable")


def test_a_node_that_is_fenced(pve: Proxmox) -> None:
    pve.write(".members", MEMBERS.format(online=0))
    pve.manager(node_status={"pve1": "maintenance", "pve2": "online", "pve3": "fence"})
    assert list(told(pve.read())) == ["proxmox.fence", "proxmox.maintenance"]
    pve.manager(node_status={"pve1": "online", "pve2": "online", "pve3": "unknown"})
    found = pve.read()
    waits = "vm:103 is unavailable: waiting for pve3 to be fenced"
    assert (found.state_of(NodeId(3)), told(found)) == ("offline", {"proxmox.resource-stopped": waits})


def test_parts_of_ha_that_have_died(pve: Proxmox) -> None:
    pve.manager(timestamp=int(time.time()) - 60)
    pve.write("nodes/pve1/lrm_status", pve.lrm(timestamp=int(time.time()) - 60))
    pve.write("nodes/pve3/lrm_status", pve.lrm(state="lost_agent_lock"))
    assert set(told(pve.read())) == {"proxmox.no-master", "proxmox.silent", "proxmox.no-lock"}


def test_ha_that_does_not_recover_vms(pve: Proxmox) -> None:
    pve.manager(
        disarm={"mode": "freeze", "state": "disarmed"}, service_status={"vm:101": {"node": "pve1", "state": "error"}}
    )
    found = pve.read()
    assert dict(found.facts)["fencing"] == "disarmed"
    assert told(found) == {
        "proxmox.disarmed": "HA is disarmed: VMs are not recovered after a failure",
        "proxmox.service-error": "HA has given up on vm:101: it is in the error state",
    }


def test_without_quorum_etc_pve_is_read_only_and_what_ha_wrote_is_old(pve: Proxmox) -> None:
    pve.manager(timestamp=1)
    (pve.pve / "nodes").chmod(0o555)
    found = pve.read()
    assert found.nodes == ()
    assert list(told(found)) == ["proxmox.read-only"]
    assert told(found, quorate=False) == {}, "the alarm about quorum says it"


def test_another_corosync_conf_than_proxmox_has(pve: Proxmox) -> None:
    pve.write("corosync.conf", CONF.replace("7", "8"))
    text = "this node's corosync.conf differs from that of Proxmox VE (version 8)"
    assert told(pve.read()) == {"proxmox.corosync-conf": text}


def test_etc_pve_is_not_mounted(tmp_path: Path) -> None:
    assert Reader(tmp_path).read() is None
    (tmp_path / "usr/bin").mkdir(parents=True)
    (tmp_path / "usr/bin/pvecm").touch()
    assert list(told(Reader(tmp_path).read())) == ["proxmox.not-mounted"]


def test_a_cluster_manager_that_hangs_holds_nobody_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reader, "ANSWER_S", 0.01)
    go_on = threading.Event()

    def ask(_deadline: float) -> Manager | None:
        go_on.wait()
        return recorded("healthy")

    asked = ManagerReader(ask)
    late = asked.add_to(PLAIN, wait=True)
    assert late.gaps == (MissingData("manager", "the cluster manager did not answer in 0.01 s"),)
    go_on.set()
    assert asked._thread is not None
    asked._thread.join()
    assert asked.add_to(late) == PLAIN._replace(manager=recorded("healthy"))


def test_an_answer_that_nobody_understands_is_a_gap() -> None:
    found = ManagerReader(lambda _deadline: pacemaker.read("<half")).add_to(PLAIN, wait=True)
    [gap] = found.gaps
    assert (found.manager, gap.what) == (None, "manager")


def test_where_people_see_it() -> None:
    shown = PLAIN._replace(manager=recorded("standby"))
    assert "  cluster   Pacemaker: DC node2, fencing on" in status.lines(shown)
    nodes = "\n".join(status.lines(shown)).split("\n\n")[1].splitlines()
    assert [line.split()[-1] for line in nodes] == ["PACEMAKER", "online", "standby", "online"]
    position = [column.label for column in overview.columns(shown)].index("Pacemaker")
    assert [row.cells[position].text for row in overview.rows(view(shown))] == ["online", "standby", "online"]
    two = shown.node(TWO)
    assert two is not None
    assert node_presenter.line("Pacemaker", "standby") in node_presenter.facts(shown, two)


def test_the_first_snapshot_of_a_console_has_the_cluster_manager(tmp_path: Path) -> None:
    watch, manager = Watch(str(tmp_path / "none"), recent=lambda snapshot, _: snapshot), Manager("Pacemaker", ())
    watch._manager = ManagerReader(lambda _: subprocess.call(["true"]) or manager)
    watch._emit(PLAIN)
    assert watch.latest().snapshot.manager == manager
