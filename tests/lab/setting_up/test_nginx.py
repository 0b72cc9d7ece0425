"""nginx on bare hosts: an interrupted `init --hosts`, its `--undo`, and the replacement of a host."""

from __future__ import annotations

from tests.checker.checker import Checker
from tests.lab.marks import VARIANT
from tests.lab.setting_up.bare_hosts import MARKS, BareHosts, bare_hosts
from tests.safety import must_hold

pytestmark = MARKS

HOSTS = ("--hosts", "node1,node2,node3")
HOOK = "/etc/corolistener/hooks.d/10-note"
_STATE = """
cd /etc
find corosync corolistener systemd nginx /var/lib/corolistener ! -type d -printf '%p %m %u %l\\n' 2>/dev/null | sort
find corosync systemd nginx -type f -exec md5sum {} + | sort
for unit in nginx corosync corolistener corolistener-guard; do
    echo $unit $(systemctl is-enabled $unit) $(systemctl is-active $unit)
done
ip -4 -brief address show eth0 | tr -s ' ' | cut -d ' ' -f 3-
nft list tables
"""


def init(lab: BareHosts) -> tuple[str, ...]:
    """The lease is longer than the default, since tests share the processor."""
    service = ("--virtual-ip", lab.plan.cloud_ip, "--service", "nginx.service", "--lease-ms", "3000")
    return ("init", *HOSTS, *service, "--package", str(lab.package()), "--yes")


def refusal(lab: BareHosts, *words: str) -> str:
    done = lab.coroctl(*words)
    assert done.returncode == 4, done
    return done.stderr


def test_init_is_killed_at_each_step_and_the_cluster_survives_a_power_cut() -> None:
    with bare_hosts() as lab:
        lab.install_nginx()
        killed = lab.kill_at_each_step(*init(lab))
        assert "install" in killed[0]
        assert "drill" in killed[-1]
        lab.wait_page("node1", client="node3")
        with Checker(lab, "nginx.service"):
            lab.kill("node1")
            lab.wait_page("node2", client="node3")
            lab.start("node1")
            lab.wait_ok("node1")
        state = lab.ask("node1", "systemctl", "is-active", "nginx").stdout
        must_hold(state != "active\n", "nginx runs on the former master")
        assert state == "inactive\n"


@VARIANT
def test_undo_restores_configuration_and_units() -> None:
    """Packages stay after an undo, so the hosts have them from the start. Their units begin in different states."""
    with bare_hosts() as lab:
        lab.install_nginx()
        for name in lab.names:
            lab.path(name, "/var/tmp/coroctl.deb").write_bytes(lab.package().read_bytes())
        lab.install("corosync /var/tmp/coroctl.deb")
        lab.shell("systemctl disable --now nginx corosync", "node2")
        lab.shell("systemctl stop nginx; echo '# A note' >> /etc/corosync/corosync.conf", "node3")
        before = lab.shell(_STATE)
        lab.succeed(*init(lab))
        assert lab.shell(_STATE) != before
        lab.succeed("init", *HOSTS, "--undo", "--yes")
        assert lab.shell(_STATE) == before
        lab.kill("node1")
        lab.start("node1")
        lab.until(lambda: lab.shell(_STATE) == before, 60, "the same state after a power cut")


@VARIANT
def test_a_dead_host_is_replaced_and_a_living_one_is_removed() -> None:
    with bare_hosts(4) as lab:
        lab.install_nginx("node1", "node2", "node3")
        lab.succeed(*init(lab))
        lab.shell(f"echo '#!/bin/sh' | install -D -m 0750 /dev/stdin {HOOK}", "node3")
        lab.kill("node1")
        lab.wait_page("node2", client="node3")
        lab.wait_offline("node1", seen_from="node3")
        assert "If it comes back" in lab.succeed("--host", "node3", "node", "remove", "node1", "--stop", "--yes")

        add = lab.adding("node4", through="node3")
        assert "node4: nginx.service cannot be started here" in refusal(lab, *add)
        lab.install_nginx("node4")
        linked = "cp /lib/systemd/system/nginx.service /srv && systemctl enable /srv/nginx.service"
        lab.shell(f"systemctl disable nginx && {linked}", "node4")
        assert "change the node list" in lab.kill_at_each_step(*add, "--force", "hosts")
        assert lab.ask("node4", "systemctl", "is-enabled", "nginx").stdout == "linked\n"
        lab.wait_ok("node4")
        assert lab.run("node4", "stat", "-c", "%a", HOOK) == "750\n"
        assert "nothing is changed" in lab.succeed(*add)
        assert "it only votes until" in lab.run("node4", "cat", "/var/log/corolistener.log")

        assert "node2 is master" in refusal(lab, "--host", "node3", "node", "remove", "node2", "--stop", "--yes")
        print(*lab.shell("coroctl node remove node3 --stop --yes", "node2"))
        for verb, state in (("is-active", "inactive"), ("is-enabled", "disabled")):
            assert lab.ask("node3", "systemctl", verb, "corosync", "corolistener").stdout.split() == [state, state]
        print(*lab.shell(f"coroctl node add node3 {lab.address('node3')} --nodeid 3 --prio 0 --set-up --yes", "node2"))

        lab.kill("node2", "node4")
        lab.start("node4")
        lab.wait_page("node4", client="node3")
