"""Every node of a real cluster reports a link that is down between two of them."""

import pytest

from coroctl.lab.host import network
from coroctl.lab.lifecycle import Wanted

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants"), pytest.mark.timeout(300)]


def test_a_third_node_knows_a_link_for_as_long_as_one_end_reports_it(make_lab):
    lab = make_lab(Wanted(listener=True, networks=2, token_ms=5000, lease_ms=4000))

    def wait_for(command, text, names=lab.names):
        for name in names:
            lab.until(lambda at=name: text in lab.ask(at, "coroctl", command).stdout, 40, f"{text} on {name}")

    ends = [lab.plan.ports(lab.plan.node(name))[1:] for name in ("node1", "node2")]
    wait_for("links", "all 6 up")
    network.part(lab.plan, *ends, inward=True, outward=True)
    wait_for("check", "link 1 between node1 and node2 is down")
    lab.heal()
    wait_for("links", "all 6 up")

    lab.run("node2", "systemctl", "stop", "corolistener")
    network.part(lab.plan, *ends, inward=True, outward=False)
    wait_for("status", "link 1 between node1 and node2 is down")
    lab.run("node1", "systemctl", "stop", "corolistener")
    wait_for("links", "4 up, 2 not seen from here", ["node3"])
