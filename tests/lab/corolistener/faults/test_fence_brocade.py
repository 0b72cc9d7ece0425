"""Debian's fence_brocade closes a port of a simulated switch."""

import pytest

from coroctl.lab.lifecycle import Wanted
from tests import switch_simulator

pytestmark = [pytest.mark.lab, pytest.mark.slow]

SWITCH = "/root/switch"


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=1000, fencing="agent", service="postgresql", lease_ms=4000)


def closed_ports(cluster, at):
    return cluster.lab.run(at, "find", "/root", "-name", "switch.*", "-printf", "%f ").split()


@pytest.fixture(autouse=True)
def _switch(cluster):
    lab = cluster.lab
    plugs = "".join(f"[{name}]\nplug = {cluster.nodeid(name)}\n" for name in lab.names)
    fences = f"[*]\ncuts = storage\n{switch_simulator.section(SWITCH)}{plugs}"
    for name in lab.names:
        cluster.shell(name, f"cat >{SWITCH} <<'END'\n{switch_simulator.PROGRAM}END\nchmod 755 {SWITCH}")
        cluster.shell(name, f"cat >/etc/corolistener/fence.conf <<'END'\n{fences}END")


def test_a_closed_port_frees_the_shared_disk_and_its_node_waits_to_be_resumed(cluster):
    lab, master = cluster.lab, cluster.settle()
    following = cluster.best(without=master)
    lab.run(following, "coroctl", "fence", "test")
    lab.kill(master)  # The simulated switch does not really guard the disk.
    cluster.checker.wait_answer(following)
    cluster.checker.prove(cluster.wait_line(following, "fenced", "cause=storage"))
    assert closed_ports(cluster, following) == [f"switch.{cluster.nodeid(master)}"]
    lab.start(master)
    cluster.wait_output(master, "[node.storage-fenced]", "coroctl", "check", "-v")
    cluster.wait_output(following, "its storage port may be closed", "coroctl", "status")
    assert "storage port" in lab.ask(following, "coroctl", "promote", master, "--yes").stderr
    cluster.shell(following, f"rm {SWITCH}.*")
    lab.run(following, "coroctl", "resume", master, "--yes", timeout_s=90)
    assert "[node.storage-fenced]" not in lab.ask(following, "coroctl", "check", "-v").stdout
    cluster.wait_output(following, f"{master} was resumed after its storage fence", "coroctl", "events")
    cluster.finish(answered=(master, following))


@pytest.mark.long(piece="variants")
def test_with_takeover_waits_the_port_stays_open_and_the_failover_waits(cluster):
    cluster.edit(lambda text: text.replace("fencing: agent", "fencing: agent\n    takeover_waits: fence"))
    lab, master = cluster.lab, cluster.settle()
    following = cluster.best(without=master)
    checked = lab.ask(following, "corolistener", "--check-config")
    assert (checked.returncode, checked.stderr.count("does not count for takeover_waits: fence")) == (0, 3)
    cluster.wait_output(master, "[corolistener.fence-agent]", "coroctl", "check", "-v")
    marks = cluster.marks()
    lab.kill(master)
    cluster.checker.prove(cluster.wait_fencing_failed(following, "takeover_waits: fence", since=marks))
    assert closed_ports(cluster, following) == []
    lab.run(following, "coroctl", "confirm-dead", master, "--yes", timeout_s=90)
    cluster.checker.wait_answer(following)
    cluster.finish(answered=(master, following))
