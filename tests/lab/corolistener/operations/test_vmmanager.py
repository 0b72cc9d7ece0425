"""The corosync.conf of the page for VMmanager's users runs on real corosync, and follows edits of the panel's file."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.daemon.test_manager_conf import conf_of_the_page
from tests.lab.marks import VARIANT

pytestmark = [pytest.mark.lab, pytest.mark.slow, VARIANT]
PANEL = "/etc/vmmgr.conf"


@pytest.fixture(scope="module")
def wanted(tmp_path_factory):
    """The lab's nodes have no vmbr0, and cannot write below /usr."""
    conf = conf_of_the_page().replace(
        "/usr/local/mgr5/etc/vmmgr.conf", f"{PANEL}\n  cloud_ip_dev: eth0\n  lease_ms: 6000"
    )
    file = tmp_path_factory.mktemp("vmmanager") / "corosync.conf"
    file.write_text(conf)
    return Wanted(conf=file, token_ms=10000)


def test_an_edit_of_the_mask_counts_at_the_next_takeover(cluster):
    lab, master = cluster.lab, cluster.settle()
    following = cluster.best(without=master)

    def held(name):
        return [word for word in cluster.shell(name, "ip -o address").split() if word.startswith(f"{cluster.ip}/")]

    lab.run(master, "coroctl", "conf", "lint")
    cluster.shell(following, f"echo CloudMask 255.0.255.0 > {PANEL}")
    cluster.wait_output(master, "'CloudMask 255.0.255.0' is ignored", "coroctl", "status")
    checked = lab.ask(following, "corolistener", "--check-config")
    assert checked.returncode == 0
    assert f"{PANEL}:1: 'CloudMask 255.0.255.0' is ignored" in checked.stderr

    for name in lab.names:
        cluster.shell(name, f"printf 'CloudIpDev eth0\\nCloudMask 255.255.255.0\\n' > {PANEL}")
    cluster.wait_output(master, "not in use yet", "coroctl", "status")
    service = cluster.main_pid(master, "vmmgr.service")
    cluster.shell(master, "systemctl kill --kill-who=main -s KILL corolistener")
    cluster.wait_output(master, "not in use yet", "coroctl", "status")
    assert cluster.settle() == master
    assert (held(master), cluster.main_pid(master, "vmmgr.service")) == ([f"{cluster.ip}/32"], service)

    lab.until(
        lambda: (
            not lab.ask(master, "coroctl", "promote", str(cluster.nodeid(following)), "--yes", timeout_s=90).returncode
        ),
        90,
        "the switchover",
    )
    assert cluster.settle() == following
    assert (held(master), held(following)) == ([], [f"{cluster.ip}/24"])
    cluster.shell(following, "test -f /tmp/.lock.vmmgr.service -a -f /tmp/.lock.vmmgr.relocated")
    cluster.shell(master, "test ! -e /tmp/.lock.vmmgr.service -a ! -e /tmp/.lock.vmmgr.relocated")
