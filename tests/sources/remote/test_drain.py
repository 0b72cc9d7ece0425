"""node.sh runs only the fixed commands of a drain, and only with rights that were given for them."""

import pytest

from coroctl.analysis.manager_commands import to_drain
from coroctl.model import Manager
from tests.sources.remote.samples import Cluster

PACEMAKER, PROXMOX = Manager("Pacemaker", ()), Manager("Proxmox VE", ())
[STANDBY] = to_drain(PACEMAKER, "a1")


@pytest.fixture
def host_of(hosts, feed_of):
    def make(uid=0, groups="root", sudo_permits=""):
        hosts.add(Cluster(names=("a1",)), 1)
        for program in ("crm_attribute", "ha-manager"):
            hosts.program(f"a1/bin/{program}", 'printf "%s\\n" "$SUDO_USER" "$@"')
        hosts.program("a1/bin/id", f'[ "$1" = -u ] && echo {uid} || echo {groups}')
        hosts.program(
            "a1/bin/sudo", f'shift; case " {sudo_permits} " in *" $1 "*) SUDO_USER=me exec "$@";; esac; exit 1'
        )
        return feed_of("a1").host()

    return make


def test_each_command_arrives_with_the_name_as_text(host_of):
    host = host_of()
    for manager in (PACEMAKER, PROXMOX):
        for ends in (False, True):
            for words in to_drain(manager, "a b;$(x) {0}/'", ends=ends):
                assert host.manager("drain", words).result(30) == (0, "\n".join(("", *words[1:], "")).encode(), "")


def test_no_other_command_is_run(host_of):
    host = host_of()
    for words in (
        ("id",),
        (*STANDBY, "--lifetime"),
        (*STANDBY[:4], "maintenance", *STANDBY[5:]),
        ("ha-manager", "crm-command", "stop", "enable", "a1"),
        *to_drain(PROXMOX, "--help"),
    ):
        assert host.manager("drain", words).result(30)[:2] == (126, b"")


@pytest.mark.parametrize(
    ("groups", "sudo_permits", "code", "runs_as"),
    [
        ("users", "corosync-cmapctl crm_mon cibadmin coroctl", 126, b""),
        ("users", "crm_attribute", 0, b"me"),
        ("users haclient", "", 0, b""),
    ],
)
def test_an_account_gains_no_rights(host_of, groups, sudo_permits, code, runs_as):
    result = host_of(1000, groups, sudo_permits).manager("drain", STANDBY).result(30)
    assert (result.code, result.output.partition(b"\n")[0]) == (code, runs_as)
