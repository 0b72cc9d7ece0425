"""Rulesets in a real kernel, each in a network namespace of its own, and as iptables-save prints them."""

import json
import os
import subprocess

import pytest

from coroctl.daemon.readiness.arguments import changes_firewall
from coroctl.daemon.readiness.iptables import translated
from coroctl.daemon.readiness.ruleset import Ruleset
from coroctl.interpreter import command
from coroctl.model import VirtualIp

V4, V6 = VirtualIp("192.0.2.9", 32, "eth0"), VirtualIp("2001:db8::9", 128, "eth0")
USUAL = "policy drop; iif lo accept; ct state established,related accept; ip protocol icmp accept; udp dport 80 accept;"


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize(
    ("hook", "rules", "blocked"),
    [
        ("input", "tcp dport 80 counter reject with tcp reset", [V4, V6]),
        ("input", f"{USUAL} tcp dport 22 accept", [V4, V6]),
        ("input", f"{USUAL} tcp dport {{ 22, 70-90 }} limit rate 5/second accept", []),
        ("input", f"{USUAL} ip daddr 192.0.2.9 tcp dport @web accept", [V6]),
        ("input", f"{USUAL} ip daddr 192.0.2.2 accept; ip6 saddr fd00::/8 accept", [V4]),
        ("input", f"{USUAL} iifname vmap {{ eth0 : jump zone }}", []),
        ("input", "ct state vmap { established : accept, invalid : drop }; iifname eth1 jump zone; drop", [V4, V6]),
        ("input", "ip saddr 192.0.2.77 drop; tcp flags != syn drop; meta mark 1 drop", []),
        ("prerouting", "ip daddr . tcp dport { 192.0.2.9 . 80 } drop", [V4]),
        ("prerouting", "tcp dport 80 notrack; ct state untracked accept; drop", []),
        ("input", "policy drop; fib daddr type { broadcast, multicast } accept", [V4, V6]),
        ("input", "fib daddr type != local drop; fib daddr . iif type != local drop; fib saddr type local drop", []),
        ("output", "fib daddr type local drop", []),
        ("output", "tcp sport 80 drop", [V4, V6]),
        ("output", "policy drop; ct state established accept", []),
    ],
)
def test_nftables(hook, rules, blocked):
    table = f"""table inet t {{
        set web {{ type inet_service; elements = {{ 80 }}; }}
        chain zone {{ tcp dport 80 accept; }}
        chain c {{ type filter hook {hook} priority 0; {rules}; }}
    }}\n"""
    worker = command("coroctl.workers.firewall", json.dumps([[V4, V6], [80]]))
    said = subprocess.check_output(
        ["unshare", "-n", "sh", "-c", 'nft -f - && "$@"', "-", *worker], input=table.encode()
    )
    assert json.loads(said) == [
        f"the firewall blocks port 80 of {one.ip} (table inet t, chain c): allow it" for one in blocked
    ]


@pytest.mark.parametrize(
    ("rule", "is_blocked"),
    [
        ('-p tcp -m multiport --dports 22,79:81 -m comment --comment "no -j DROP" -j ACCEPT', False),
        ("-d 192.0.2.9/32 -i eth+ -j ACCEPT", False),
        ("-m set --match-set clients src -j ACCEPT", False),
        ("-m addrtype --dst-type BROADCAST,MULTICAST -j ACCEPT", True),
        ("-m addrtype --src-type LOCAL -j ACCEPT", True),
        ("-m addrtype --dst-type LOCAL -j ACCEPT", False),
        ("-m addrtype ! --dst-type MULTICAST -j ACCEPT", False),
        ("-m pkttype --pkt-type multicast -j ACCEPT", True),
        ("-m pkttype --pkt-type unicast -j ACCEPT", False),
        ("! -d 192.0.2.9/32 -j ACCEPT", True),
        ("-p udp -m udp --dport 80 -j ACCEPT", True),
        ("-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", True),
    ],
)
def test_iptables(rule, is_blocked):
    saved = f"*filter\n:INPUT DROP [0:0]\n:user-input - [0:0]\n-A INPUT -j user-input\n-A user-input {rule}\nCOMMIT\n"
    assert bool(Ruleset(translated(saved, "ip")).blocker(V4, 80)) == is_blocked


def test_a_start_may_open_its_own_port():
    lines = ("podman run -p 80:80 web", "nft -f /etc/web.nft", "podman run --network host web", "sshd -p 22")
    assert [changes_firewall(line.split()[0], line.split()[1:]) for line in lines] == [True, True, False, False]
