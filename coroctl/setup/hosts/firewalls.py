"""Build the commands that open ports in a host's firewall. Its rules are neither read nor changed."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from coroctl.shell_commands import word

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from coroctl.setup.hosts.login import Login

K = TypeVar("K")
V = TypeVar("V")
_UFW_PORTS_MAX: Final = 15
"""ufw refuses a rule with more ports."""
_ZONES: Final = "firewall-cmd --get-default-zone && firewall-cmd --get-active-zones | cut -d ' ' -f 1"


class Rule(NamedTuple):
    peer: str
    protocol: str
    port: int


def grouped(pairs: Iterable[tuple[K, V]]) -> dict[K, tuple[V, ...]]:
    groups: dict[K, tuple[V, ...]] = {}
    for key, value in pairs:
        groups[key] = (*groups.get(key, ()), value)
    return groups


def advice(name: str, login: Login | None, rules: Sequence[Rule]) -> Iterator[str]:
    """Yield a heading, and indented commands whose effect is immediate and survives a reboot."""
    if login and login.run("ufw status").text.startswith("Status: active"):
        yield f"On {name}, as root:"
        yield from _loops(_ufw(rules))
    elif login and login.run("firewall-cmd --state").code == 0:
        yield f"On {name}, as root:"
        yield from _loops(_firewalld(login, rules))
    elif login:
        yield f"On {name}, allow them in its packet filter, if it has one: see nft list ruleset."
    else:
        yield f"On {name}, allow the cluster's TCP and UDP ports for {rules[0].peer}: see coroctl help requirements."


def _loops(commands: Iterable[tuple[str, str]]) -> Iterator[str]:
    for command, peers in grouped(commands).items():
        yield f"  for peer in {' '.join(map(word, peers))}; do {command}; done"


def _ufw(rules: Sequence[Rule]) -> Iterator[tuple[str, str]]:
    for rule, ports in grouped((rule._replace(port=0), str(rule.port)) for rule in rules).items():
        for first in range(0, len(ports), _UFW_PORTS_MAX):
            listed_ports = ",".join(ports[first : first + _UFW_PORTS_MAX])
            yield f"ufw prepend allow from $peer to any port {listed_ports} proto {rule.protocol}", rule.peer


def _firewalld(login: Login, rules: Sequence[Rule]) -> Iterator[tuple[str, str]]:
    """Any active zone may be the peer's. Each rule is added twice, since a reload would discard temporary rules."""
    zones = " ".join(map(word, dict.fromkeys(login.output(_ZONES).split())))
    for peer, protocol, port in rules:
        source = f"family=ipv{6 if ':' in peer else 4} source address=$peer"
        add = f'--add-rich-rule="rule priority=-1 {source} port port={port} protocol={protocol} accept"'
        twice = f'for keep in "" --permanent; do firewall-cmd $keep --zone=$zone {add}; done'
        yield f"for zone in {zones}; do {twice}; done", peer
