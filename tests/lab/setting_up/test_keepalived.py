"""A pair with nginx leaves Debian's keepalived by one command, and returns by another."""

import pytest

from tests.lab.setting_up.keepalived_pair import (
    CHECK,
    HOSTS,
    NOTIFIED,
    NOTIFY,
    PAIR,
    keepalived_pair,
    move_back,
    move_in,
    servers,
)

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(1200)]

_DROP_CHECK = """\
sed -i '/^vrrp_script/,/}/d; /track_script/,/}/d' /etc/keepalived/keepalived.conf
systemctl reload keepalived"""
_REQUIRE_MOUNT = """\
cd /etc/systemd/system
mkdir -p nginx.service.d
printf '[Mount]\\nWhat=tmpfs\\nWhere=/run/web\\nType=tmpfs\\n' > run-web.mount
printf '[Unit]\\nRequiresMountsFor=/run/web\\n' > nginx.service.d/mount.conf
systemctl daemon-reload
systemctl start run-web.mount"""
_STATE = "set +e; echo $(systemctl is-active keepalived nginx; systemctl is-enabled keepalived)"


def test_a_pair_moves_from_keepalived_and_back():
    with keepalived_pair() as (hosts, answers):
        hosts.shell(f"echo 'systemctl is-active keepalived' >> {CHECK}", "node2")
        refused = hosts.coroctl(*HOSTS, "--from-keepalived")
        assert (refused.returncode, f"node2:{CHECK}:3: names keepalived" in refused.stderr) == (4, True)
        hosts.shell(f"sed -i 3d {CHECK}; cd /etc/keepalived; mv keepalived.conf web.inc", "node2")
        hosts.shell("echo 'include {web,none}.in*' > /etc/keepalived/keepalived.conf", "node2")

        hosts.shell(f": > {NOTIFIED}", "node1")
        assert servers(move_in(hosts, answers)) == ["node1", "node2", "node1"]
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"inactive active disabled"}
        conf = hosts.path("node2", "/etc/corosync/corosync.conf").read_text()
        assert ("node_check_fall: 2" in conf, "port0: 1500" in conf, "suspended: on" in conf) == (True, True, False)
        # systemd's SIGTERM to keepalived's control group can end its last script, so the STOP may be missing.
        notified = hosts.path("node1", NOTIFIED).read_text().removeprefix("STOP").split()
        assert (notified[:1], "STOP" in notified) == (["MASTER"], False), notified

        assert servers(move_back(hosts, answers))[:3] == ["node1", "node2", "node1"]
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"active active enabled"}
        assert "corolistener" not in "".join(hosts.shell("nft list tables"))


@pytest.mark.long(piece="variants")
def test_a_notify_script_that_acts_is_neither_dropped_nor_run_beside_the_master():
    with keepalived_pair() as (hosts, answers):
        conf = hosts.path("node2", "/etc/keepalived/keepalived.conf")
        former = conf.read_text()
        conf.write_text(former.replace(NOTIFY, f'"{NOTIFY} > /run/log"'))
        refused = hosts.coroctl(*HOSTS, "--from-keepalived")
        assert (refused.returncode, "notify would end with keepalived" in refused.stderr) == (4, True)
        conf.write_text(former)

        hosts.shell(f"echo 'touch /run/$3' >> {NOTIFY}", *PAIR)
        move_in(hosts, answers)
        [said] = hosts.shell("rm /run/MASTER; coroctl init --keepalived-step back", "node2")
        assert not hosts.path("node2", "/run/MASTER").exists()
        assert said.startswith("nothing is changed: keepalived's notify scripts")
        assert servers(move_back(hosts, answers))[-1] == "node1"
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"active active enabled"}


@pytest.mark.long(piece="variants")
def test_a_service_that_ran_on_both_hosts_returns_to_keepalived_on_the_standby_first():
    with keepalived_pair() as (hosts, answers):
        hosts.shell(_DROP_CHECK, *PAIR)
        assert servers(move_in(hosts, answers, "--service", "nginx.service")) == ["node1", "node2", "node1"]
        assert [one.split()[1] for one in hosts.shell(_STATE, *PAIR)] == ["active", "inactive"]
        assert servers(move_back(hosts, answers))[:3] == ["node1", "node2", "node1"]
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"active active enabled"}


@pytest.mark.long(piece="variants")
def test_a_service_that_requires_a_mount_returns_to_keepalived_the_slow_way():
    with keepalived_pair() as (hosts, answers):
        hosts.shell(f"{_DROP_CHECK}\n{_REQUIRE_MOUNT}", *PAIR)
        move_in(hosts, answers, "--service", "nginx.service")
        assert hosts.path("node2", "/etc/corolistener/ran-on-standby").read_text() == "nginx.service"
        [said] = hosts.shell("coroctl init --keepalived-step back", "node2")
        assert said.startswith("nothing is changed: the service may have to stop on all hosts")
        [units] = hosts.shell("systemctl is-active keepalived nginx run-web.mount || true", "node2")
        assert units.split() == ["inactive"] * 3
        assert servers(move_back(hosts, answers))[-1] == "node1"
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"active active enabled"}


@pytest.mark.long(piece="variants")
def test_going_back_fails_if_the_service_does_not_start_and_undo_completes_it():
    with keepalived_pair() as (hosts, answers):
        hosts.shell(_DROP_CHECK, *PAIR)
        move_in(hosts, answers, "--service", "nginx.service")
        hosts.shell("echo typo >> /etc/nginx/nginx.conf", "node2")
        [said] = hosts.shell("coroctl init --keepalived-step back 2>&1 || echo exit $?", "node2")
        assert ("nginx.service has failed" in said, said.split()[-2:]) == (True, ["exit", "1"]), said
        hosts.shell("sed -i '$d' /etc/nginx/nginx.conf", "node2")
        assert hosts.coroctl(*HOSTS, "--undo").returncode == 0
        assert {one.strip() for one in hosts.shell(_STATE, *PAIR)} == {"active active enabled"}
