"""What only the views of all nodes show, on a real cluster without coroctl."""

import shlex
import time

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.lab import ssh
from coroctl.lab.host import network
from coroctl.lab.lifecycle import Wanted
from coroctl.sources.remote.feed import RemoteFeed

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_one_way_link_a_partition_a_split_brain_and_a_changed_key(make_lab):
    lab = make_lab(Wanted(bare=True, networks=2))
    # A cluster forms with one link. One that is cut while it comes up has had pings both ways, and is only "down".
    for name in lab.names:
        lab.until(lambda at=name: lab.run(at, "corosync-cfgtool", "-s").split().count("connected") == 4, 60, "links")
    with RemoteFeed(["node1"], ssh=shlex.split(ssh.command(lab.plan))) as feed:
        feed.wait()

        def wait_for(text):
            lab.until(lambda: any(text in one.text for one in alarms(feed.latest().snapshot, time.time())), 40, text)

        node2, node3 = (lab.plan.ports(lab.plan.node(name))[1:] for name in ("node2", "node3"))
        network.part(lab.plan, node3, node2, inward=True, outward=False)
        wait_for("link 1 works one way only: node3 receives nothing from node2")
        lab.heal()
        lab.isolate("node1")
        wait_for("partitioned: quorum on node2 and node3, but not on node1")
        lab.run("node1", "corosync-quorumtool", "-e", "1")
        wait_for("split brain: quorum on node2 and node3, and separately on node1")
        for name in lab.names:
            lab.run(name, "sh", "-c", f"echo {name == 'node2'} > /etc/corosync/authkey")
        wait_for("/etc/corosync/authkey on node2 differs from that on node1 and node3")
