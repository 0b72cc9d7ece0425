"""The nodes of labs in the root are what the other tests take them for. Those run this file there."""

from __future__ import annotations

import pytest

from coroctl import __version__
from coroctl.lab.lifecycle import Wanted

pytestmark = pytest.mark.lab


def test_a_node_is_debian_13_and_runs_the_package(make_lab) -> None:
    lab = make_lab(Wanted(nodes=1, listener=True))

    def says(script: str) -> str:
        return lab.run("node1", "sh", "-ec", script).strip()

    assert says(". /etc/os-release; echo $ID $VERSION_ID") == "debian 13"
    assert says("findmnt --noheadings --raw --types cgroup,cgroup2 --output FSTYPE,TARGET") == "cgroup2 /sys/fs/cgroup"
    assert says("/usr/lib/postgresql/*/bin/postgres --version").startswith("postgres (PostgreSQL) 17.")
    assert says("ls /usr/lib/postgresql") == "17"

    assert says('dpkg --search "$(command -v coroctl)"') == "coroctl: /usr/bin/coroctl"
    assert __version__ in says("coroctl --version")
    lab.until(lambda: "M" in lab.roles("node1").values(), 60, "a master")
    assert "/usr/bin/corolistener" in says("ps -o args= -p $(systemctl show --value -p MainPID corolistener)").split()
    assert says("cat /proc/$(pidof corosync)/cgroup").endswith("/corosync.service")
    assert says("find /opt /usr/local -name '*coro*'") == ""


def test_pacemaker_has_version_3(make_lab) -> None:
    lab = make_lab(Wanted(nodes=1, pacemaker=True))
    assert lab.run("node1", "pacemakerd", "--version").startswith("Pacemaker 3.")
