"""The trial of the ports and the question for a taken address, between two shells in network namespaces."""

from __future__ import annotations

import pytest

from coroctl.conf.cluster import read_cluster
from coroctl.conf.document import Document
from coroctl.conf.virtual_ips import usable
from coroctl.errors import CoroctlError
from coroctl.setup.hosts import ports, service_ports, taken_address
from coroctl.setup.hosts.survey import Facts, survey
from coroctl.sources.remote.transport.route import Route

pytestmark = [pytest.mark.thorough, pytest.mark.privileged]

CONF = b"totem {\ninterface {\nlinknumber: 1\nmcastport: 6000\n}\n}\ncorolistener {\nport: 421\n}\n"
STATEFUL = "ct state established,related accept; meta l4proto ipv6-icmp accept"


@pytest.fixture
def peers(shell):
    isolated = ("sh", "-c", "exec unshare --net --mount sh -c 'mount -t tmpfs none /run && exec sh'")
    a, b = (shell(name, Route(name, isolated)) for name in "ab")
    a.output(f"ip link add eth0 type veth peer eth0 netns {b._process.pid}")
    for n, login in enumerate((a, b), start=1):
        addresses = f"ip address add 10.0.0.{n}/24 dev eth0 && ip address add fd00::{n}/64 dev eth0 nodad"
        login.output(
            f"sysctl net.ipv6.conf.eth0.accept_dad=0 && {addresses} && ip link set lo up && ip link set eth0 up"
        )
    for login in (a, b):
        login.output("until ip address show eth0 scope link -tentative | grep -q fe80; do :; done")
    return [ports.Peer(login.name, (f"10.0.0.{n}", f"fd00::{n}"), login) for n, login in enumerate((a, b), start=1)]


def restrict(peer, rules, hook="input"):
    peer.login.output(
        "nft -f -", f"table inet t {{ chain c {{ type filter hook {hook} priority 0; {rules}; }}; }}".encode()
    )


def findings(peers):
    with pytest.raises(CoroctlError, match="ports are closed") as error:
        ports.insist_open(CONF, peers)
    return [line.strip() for line in str(error.value).splitlines() if line.startswith("  from")]


def test_ports_that_are_open_only_to_the_peer_pass(peers, capsys):
    sources = "ip saddr != 10.0.0.1 drop; ip6 saddr != fd00::1 drop; tcp sport != 512-1023 drop"
    restrict(peers[1], f"{STATEFUL}; ct state invalid drop; {sources}; th dport != {{ 421, 5405, 6000 }} drop")
    ports.insist_open(CONF, peers)
    assert not capsys.readouterr().out


@pytest.mark.parametrize("verdict", ["drop", "reject", "reject with tcp reset; drop"])
def test_every_closed_port_is_named_with_both_hosts(peers, verdict):
    restrict(peers[1], f"{STATEFUL}; {verdict}")
    assert findings(peers) == [
        "from a to b (10.0.0.2): TCP 421, UDP 421 and UDP 5405",
        "from a to b (fd00::2): TCP 421, UDP 421 and UDP 6000",
    ]


@pytest.mark.parametrize(("place", "hook"), [(0, "input"), (1, "output")])
def test_one_udp_port_in_one_direction(peers, place, hook):
    restrict(peers[place], "udp dport 6000 drop", hook)
    assert findings(peers) == ["from b to a (fd00::1): UDP 6000"]


@pytest.mark.parametrize("rules", [f"{STATEFUL}; meta l4proto udp drop", "udp sport > 6000 drop"])
def test_a_firewall_that_the_daemons_would_pass_gets_a_warning(peers, rules, capsys):
    for peer in peers:
        restrict(peer, rules)
    ports.insist_open(CONF, peers)
    assert "from a to b (10.0.0.2): UDP 421 and UDP 5405" in capsys.readouterr().out


def test_a_node_without_a_login_must_accept_the_connection(peers):
    unreached = ports.Peer("b", ("10.0.0.2",), None)
    assert findings([peers[0], unreached]) == ["from a to b (10.0.0.2): TCP 421"]


def check_service_ports(peers, settings="cloud_ip: 10.0.0.9", *, forced=False):
    nodes = "".join(f"node {{\nname: {peer.name}\nring0_addr: 10.9.0.{n}\n}}\n" for n, peer in enumerate(peers, 1))
    listener = f"corolistener {{\n{settings}\ncloud_ip_dev: eth0\n}}\n"
    conf = f"nodelist {{\n{nodes}}}\n{listener}ihttpd {{\ncount: 2\nport0: 139\nport1: 445\n}}\n"
    hosts = [survey(peer.login)._replace(name=peer.name) for peer in peers]
    return service_ports.check_ports(read_cluster(Document.parse(conf.encode())), hosts, forced=forced)


def test_service_ports_that_the_firewall_admits_pass_although_nothing_listens(peers, capsys):
    restrict(peers[1], f"{STATEFUL}; tcp sport < 1024 drop; tcp dport != {{ 139, 445 }} drop")
    assert not check_service_ports(peers, "cloud_ip: 10.0.0.9, fd00::9")
    assert not capsys.readouterr().out


@pytest.mark.parametrize("verdict", ["drop", "reject with tcp reset"])
@pytest.mark.parametrize(("virtual_ip", "address"), [("10.0.0.9", "10.0.0.2"), ("fd00::9", "fd00::2")])
def test_a_closed_service_port_is_named_with_the_option_that_leaves_it_out(peers, verdict, virtual_ip, address):
    restrict(peers[1], f"tcp dport 139 {verdict}")
    report = check_service_ports(peers, f"cloud_ip: {virtual_ip}")
    assert [line for line in report.splitlines() if "from" in line] == [f"  from a to b ({address}): TCP 139"]
    assert "If clients do not use 139, give --service-port 445 instead." in report


@pytest.mark.parametrize(
    ("rules", "settings", "forced"),
    [
        ("tcp dport 139 drop", "", True),
        ("ip daddr 10.0.0.9 accept; tcp dport { 139, 445 } drop", "", False),
        ("tcp dport { 139, 445 } drop", "node_check: /bin/true\nnode_check_passes: one", False),
    ],
    ids=["forced", "a rule for the virtual IP", "only clients, and no drill"],
)
def test_a_service_port_that_may_be_closed_on_purpose_gets_a_warning(peers, capsys, rules, settings, forced):
    for peer in peers:
        restrict(peer, rules)
    assert not check_service_ports(peers, f"cloud_ip: 10.0.0.9\n{settings}", forced=forced)
    assert "from a to b (10.0.0.2): TCP 139" in capsys.readouterr().out


def test_a_port_that_is_forwarded_to_a_container_is_not_judged_on_the_other_host(peers):
    container = "import socket, subprocess; s = socket.create_server(('', 8139)); subprocess.Popen(['sleep', '30'], "
    container += "pass_fds=[s.fileno()], stdin=-3, stdout=-3, stderr=-3)"
    forward = "table ip n { chain c { type nat hook prerouting priority -100; tcp dport 139 redirect to 8139; }; }"
    peers[0].login.output(f'python3 -c "{container}" && nft -f -', forward.encode())
    for peer in peers:
        restrict(peer, "tcp dport 139 drop")
    assert not check_service_ports(peers)


def problems(peer, ip, *, forced=False):
    host = Facts(peer.login, peer.name, (), (), b"")
    return "".join(taken_address.problems([host], ["eth0"], usable(ip)[0], forced=forced))


@pytest.mark.parametrize("ip", ["10.0.0.2", "fd00::2"])
def test_only_a_fresh_answer_makes_an_address_taken(peers, ip):
    restrict(peers[0], "icmp type echo-request drop; icmpv6 type echo-request drop", "output")
    for _ in range(2):
        assert "another machine answers" in problems(peers[0], ip, forced=True)
    peers[1].login.output("ip address flush eth0")
    assert not problems(peers[0], ip)


@pytest.mark.parametrize(
    "change", ["link set eth0 down", "link set eth0 arp off", "neighbour add 10.0.0.9 dev eth0 lladdr 2:0:0:0:0:9"]
)
def test_an_address_is_not_free_if_no_request_can_be_sent(peers, change):
    peers[0].login.output(f"ip {change}")
    assert "no host can ask" in problems(peers[0], "10.0.0.9")
    assert not problems(peers[0], "10.0.0.9", forced=True)
