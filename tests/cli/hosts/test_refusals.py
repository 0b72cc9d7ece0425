"""What ``init --hosts`` refuses on hosts whose answers are given. It runs as far as the plan."""

from __future__ import annotations

import json
from contextlib import nullcontext

import pytest

from coroctl import typed_json
from coroctl.cli.main import main
from coroctl.conf.files import DEFAULT_FILE
from coroctl.setup.hosts import command
from coroctl.setup.hosts.login import Login, Result
from coroctl.setup.hosts.record import Plan
from coroctl.sources.snapshot_json import to_json
from tests.alarms.build import WELL

NODES = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
SECTIONS = "".join(f"node {{\nname: {name}\nnodeid: {ip[-1]}\nring0_addr: {ip}\n}}\n" for name, ip in NODES.items())
CONF = f"totem {{\ncluster_name: web\n}}\nnodelist {{\n{SECTIONS}}}\n"
PLAN = Plan("1f", {"hosts": "a,b,c", "cloud_ip": "10.0.0.100", "port": "420"}, NODES, CONF, (), (), (), ())
SET_UP = {DEFAULT_FILE: CONF, "plan.json": json.dumps(typed_json.plain(PLAN)), "/marks": "begun finished"}
RECIPE = ("--recipe", "postgresql-replicated")
LIBVIRT = {"command -v libvirtd": ""}
DATABASE = {
    "-C data_directory": "/data\n",
    "/bin/postgres": "",
    "pg_lsclusters": "15 main 5432 online",
    "find -H": "base/5/1259 pg_tblspc",
}


class Scripted(Login):
    """A command succeeds if it contains a key of the answers whose output is not None."""

    def __init__(self, name, answers):
        passing = dict.fromkeys(("command -v coro", "systemctl cat", "sort -CV", "/run/systemd", "ip link"), "")
        self.name = name
        self._answers = {"uname": name, "ip -o": f"2: eth0 inet {NODES[name]}/24", "ss -H": "", **passing, **answers}

    def run(self, command, _data=b""):
        output = next((text for part, text in self._answers.items() if part in command), None)
        return Result(int(output is None), (output or "").encode(), "")


@pytest.fixture
def init(monkeypatch, capsys):
    """Return a function that checks the exit code of a dry run, and returns all of its output."""

    def run(*words, code=4, common=(), address=("--virtual-ip", "10.0.0.100"), **own):
        hosts = [Scripted(name, dict(common) | own.get(name, {})) for name in NODES]
        monkeypatch.setattr(command, "logins", lambda _: nullcontext(hosts))
        assert main(["init", "--hosts", "a,b,c", *address, "--dry-run", *words]) == code
        return "".join(capsys.readouterr())

    return run


@pytest.fixture
def planned(monkeypatch):
    """Return a list that receives the cluster of each plan."""
    clusters = []
    make_plan = command.plan_of

    def plan_of(*arguments):
        plan = make_plan(*arguments)
        clusters.append(plan.cluster)
        return plan

    monkeypatch.setattr(command, "plan_of", plan_of)
    return clusters


def test_libvirt_hosts_need_no_virtual_ip(init, planned):
    said = init(code=0, address=(), a=LIBVIRT, b=LIBVIRT, c={"command -v virtqemud": ""})
    assert "Plan: a cluster for libvirt VMs, without a virtual IP or a service" in said
    assert "warning" not in said
    assert "drill" not in said
    [cluster] = planned
    assert cluster.listener.cloud_ip is None
    assert cluster.is_replicated_everywhere


def test_a_forgotten_virtual_ip_is_noticed(init):
    assert "needs --virtual-ip; or, for a cluster that only runs VMs, install libvirt on b and c" in init(
        address=(), a=LIBVIRT
    )
    for words in (("--service", "nginx"), RECIPE, ("--service-port", "80"), ("--device", "eth0"), ("--virtual-ip", "")):
        assert init(*words, address=(), common=LIBVIRT).endswith("--hosts needs --virtual-ip\n")


def test_a_witness_needs_no_libvirt_and_gets_no_replication(monkeypatch, planned):
    hosts = [Scripted("a", LIBVIRT), Scripted("b", LIBVIRT), Scripted("c", {})]
    monkeypatch.setattr(command, "logins", lambda _: nullcontext(hosts))
    assert main(["init", "--hosts", "a,b", "--witness", "c", "--dry-run"]) == 0
    assert [node.replication for node in planned[0].nodes] == [True, True, False]


def test_a_host_that_is_never_master_gets_the_inventory_but_no_copy_of_a_database(init, planned):
    init("--prio", "c=0", "--force", code=0)
    init("--prio", "c=0", "--force", *RECIPE, code=0, common=DATABASE)
    assert [cluster.nodes[2].replication for cluster in planned] == [True, False]


def test_an_older_coroctl_is_upgraded(init, tmp_path):
    (tmp_path / "new.deb").write_text("!<arch>\ndebian-binary")
    older = {"sort -CV": None}
    said = init("--package", str(tmp_path / "new.deb"), code=0, b=older | {"command -v apt-get": ""})
    assert [line.split()[0] for line in said.splitlines() if "install coroctl" in line] == ["b"]
    assert "b has no apt: install or upgrade coroctl" in init(b=older)


def test_the_plan_says_if_the_drill_cannot_check_clients(init):
    assert "give --service-port" in init(code=0)
    assert "give --service-port" not in init("--service-port", "80", code=0)


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({"pvecm": ""}, "b is a node of Proxmox VE"),
        ({"is-enabled pacemaker": ""}, "b is set up for Pacemaker"),
        ({"cib.xml": ""}, "b is set up for Pacemaker"),
        ({DEFAULT_FILE: CONF}, "b has a cluster's /etc/corosync/corosync.conf"),
        ({"ss -H": "udp [fd00::2]:5405 0::/system.slice/corosync.service"}, "b still runs corosync"),
        ({"is-active corolistener": ""}, "b still runs corosync or corolistener"),
        ({"/var/lib/corolistener": ""}, "b has the state of an earlier cluster"),
        ({"ss -H": None}, "exit code 1"),
    ],
)
def test_a_host_that_may_be_in_use_is_refused_even_with_force(init, answers, reason):
    assert reason in init("--force", b=answers)


def test_a_disk_may_be_mounted_on_one_host_only(init):
    unit = "Id=srv.mount\nLoadState=loaded\nWhat=/dev/sdb\nWhere=/srv\nType=ext4\nActiveState="
    on, off = ({"systemctl show": unit + state} for state in ("active", "inactive"))
    plan = init("--service", "srv.mount", common=off, a=on, code=0)
    assert "on a block device" in plan
    assert "With lease_ms 5000, the master rides out a network pause of 3.4 s." in plan
    assert "srv.mount is mounted on a and c" in init("--service", "srv.mount", common=on, b=off)


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({DEFAULT_FILE: CONF.replace("0.3", "0.4")}, "no longer has the name and the nodes"),
        ({"inventory export": ""}, "manages VMs"),
        ({"pvecm": ""}, "Proxmox VE"),
        ({"plan.json": None}, "record of this set-up is missing on b"),
    ],
)
def test_a_cluster_that_has_changed_is_not_undone(init, answers, reason):
    assert reason in init("--undo", common=SET_UP, b=answers)


def test_a_cluster_that_was_set_up_by_hand_is_not_undone(init):
    assert "did not set up the cluster" in init("--undo", common={DEFAULT_FILE: CONF})


def test_the_record_of_a_newer_release_is_not_replayed(init):
    assert "newer coroctl" in init("--undo", common=SET_UP | {"plan.json": '{"format": 3}'})


def test_the_record_of_a_removed_cluster_is_no_success(init):
    assert "set up already" in init(common=SET_UP, b={"coroctl status": json.dumps(to_json(WELL))}, code=0)
    assert "none serves now" in init(common=SET_UP)
    assert "corosync.conf is gone on b" in init(common=SET_UP, b={DEFAULT_FILE: None})


@pytest.mark.parametrize(
    ("name", "answers", "reason"),
    [
        ("b", {"pg_lsclusters": "16 main 5432 online"}, "differ in the version"),
        ("b", {"/bin/postgres": None}, "install PostgreSQL 15 on b first"),
        ("a", {"/bin/postgres": None}, "a has no database, but b has"),
        ("a", {"pg_lsclusters": "15 main 5432 online,recovery"}, "is a standby"),
        ("a", {"find -H": "base/5/16388_init"}, "a has unlogged tables"),
        ("a", {"find -H": "pg_tblspc/16390"}, "a has tablespaces"),
        ("b", {"find -H": None}, "exited with 1"),
        ("b", {"mountpoint": ""}, "cannot rename /data"),
        ("b", {"/data.coroctl": ""}, "move /data.coroctl away"),
    ],
)
def test_databases_that_the_recipe_cannot_take_are_refused_even_with_force(init, name, answers, reason):
    assert reason in init(*RECIPE, "--force", common=DATABASE, **{name: answers})


@pytest.mark.parametrize("path", ["base/16384", "base/5/16390"])
def test_a_second_host_with_data_of_its_own_needs_force(init, path):
    data = {"find -H": path}
    assert "b has PostgreSQL data of its own" in init(*RECIPE, common=DATABASE, b=data)
    assert "set aside" in init(*RECIPE, "--force", common=DATABASE, b=data, code=0)
    assert "set aside" in init(*RECIPE, common=DATABASE, a=data, b=data | {"standby.signal": ""}, code=0)


def test_a_broadcast_address_is_refused(init):
    assert "broadcast address of 10.0.0.0/24" in init("--virtual-ip", "10.0.0.255")


def test_a_dynamic_address_is_the_last_choice(init):
    leased = "2: eth0 inet 10.0.0.9/24 scope global dynamic eth0\n"
    assert "10.0.0.9 is dynamic" in init(b={"ip -o": leased}, code=0)
    assert "10.0.0.9" not in init(b={"ip -o": f"{leased}2: eth0 inet 10.0.0.2/24 scope global secondary"}, code=0)


@pytest.mark.parametrize("bound", ["*", "0.0.0.0%eth0", "[::ffff:10.0.0.100]"])
def test_a_port_on_which_the_running_service_does_not_listen_needs_force(init, bound):
    web = {"systemctl show": "Id=web.service\nLoadState=loaded", "ss -H": f"tcp {bound}:80 0::/web.service"}
    assert "port 80, but not on 8080" in init("--service", "web.service", "--service-port", "8080", common=web)
    assert "port 8080" in init("--service", "web.service", "--service-port", "8080", "--force", common=web, code=0)
