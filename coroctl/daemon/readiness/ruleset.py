"""Follows a client's connection through a ruleset in the format of libnftables-json(5). Pure.

A real connection would prove nothing: a standby lacks the virtual IP, which rules may name to accept it or to drop it.
Where a rule depends on something unknown, such as the client's address, both ways are followed. A port is blocked only
if every way ends in a drop or a reject.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from coroctl.model import VirtualIp

Json = dict[str, Any]
_Name = tuple[str, str, str]
"""The family and the table of a chain or a set, and its name."""
_WITHOUT_EFFECT = frozenset({"counter", "log", "mangle", "set", "notrack", "continue"})
_ENDS = {"accept": "accept", "queue": "accept", "drop": "drop", "reject": "drop", "return": "return"}
_ENDS |= dict.fromkeys(("dnat", "redirect", "tproxy", "synproxy"), "diverted")
_OTHER_PROTOCOLS = frozenset({"udp", "udplite", "icmp", "icmpv6", "igmp", "sctp", "dccp", "esp", "ah", "arp"})
_ABSENT = object()
"""The value of a header that the packet does not have."""


class Ruleset:
    def __init__(self, objects: Iterable[Json]) -> None:
        self.chains: dict[_Name, Json] = {}
        self.rules: dict[_Name, list[list[Json]]] = {}
        self.sets: dict[_Name, list[Any]] = {}
        dormant = set()
        for kind, one in (pair for each in objects for pair in each.items()):
            name = one.get("family"), one.get("table"), one.get("chain", one.get("name"))
            if kind == "table" and "dormant" in (one.get("flags") or ()):
                dormant.add((one["family"], one["name"]))
            elif kind == "chain" and name[1] != "corolistener" and name[:2] not in dormant:
                self.chains[name] = one
            elif kind == "rule":
                self.rules.setdefault(name, []).append(one["expr"])
            elif kind in ("set", "map"):
                self.sets[name] = one.get("elem", [])

    def findings(self, ips: Sequence[VirtualIp], ports: Sequence[int]) -> Iterator[str]:
        """Each port must be open at some address, and each address at some port."""
        blocked = {(ip, port): self.blocker(ip, port) for ip in ips for port in ports}
        for (ip, port), chain in blocked.items():
            if all(blocked[other, port] for other in ips) or all(blocked[ip, other] for other in ports):
                yield f"the firewall blocks port {port} of {ip.ip} ({chain}): allow it"

    def blocker(self, ip: VirtualIp, port: int, protocol: str = "tcp") -> str:
        """Return the base chain that stops a client's SYN or the reply; "" if a connection may succeed."""
        families = ("inet", "netdev", "ip6" if ":" in ip.ip else "ip")
        for hook in ("ingress", "prerouting", "input", "output", "postrouting"):
            is_reply = hook in ("output", "postrouting")
            walk = _Walk(self, _packet(ip, port, protocol, is_reply=is_reply))
            for name, chain in sorted(self.chains.items(), key=lambda pair: pair[1].get("prio", 0)):
                devices = chain.get("dev", []) if hook == "ingress" else ip.device
                if chain.get("hook") != hook or name[0] not in families or not _equals(ip.device, devices):
                    continue
                ends = {chain.get("policy", "accept") if end == "return" else end for end in walk.ends(name)}
                if "diverted" in ends:
                    return ""
                if ends == {"drop"}:
                    return f"table {name[0]} {name[1]}, chain {name[2]}"
        return ""


def _packet(ip: VirtualIp, port: int, protocol: str, *, is_reply: bool) -> Json:
    """The client is any neighbour of the virtual IP. The address often has a host's prefix, which says nothing."""
    header, other, family = ("ip6", "ip", "ipv6") if ":" in ip.ip else ("ip", "ip6", "ipv4")
    own, clients, way = ("s", "d", "o") if is_reply else ("d", "s", "i")
    return {
        **dict.fromkeys({other, "tcp", *_OTHER_PROTOCOLS} - {protocol}, _ABSENT),
        f"{header} {own}addr": ip_network(ip.ip),
        f"{header} {clients}addr": ip_network((ip.ip, 64 if ":" in ip.ip else 24), strict=False),
        **dict.fromkeys((f"{protocol} {own}port", f"th {own}port"), port),
        **dict.fromkeys((f"{protocol} {clients}port", f"th {clients}port"), 49152),
        **dict.fromkeys(("ip protocol", "ip6 nexthdr", "meta l4proto"), protocol),
        **dict.fromkeys((f"meta {way}if", f"meta {way}ifname"), ip.device),
        "meta nfproto": family,
        "meta protocol": header,
        "meta pkttype": "host",
        f"fib {own}addr": "local",
        f"fib {clients}addr": "unicast",
        "ct state": "established" if is_reply else "new",
        **({} if is_reply else {"ct status": "none"}),
        **({"tcp flags": "syn"} if protocol == "tcp" and not is_reply else {}),
    }


class _Walk:
    """One packet's ways through the chains. A test that returns None may go either way."""

    def __init__(self, ruleset: Ruleset, packet: Json) -> None:
        self._ruleset, self._packet = ruleset, packet
        self._known: dict[_Name, set[str]] = {}

    def ends(self, chain: _Name) -> set[str]:
        if chain not in self._known:
            found = {"next"}
            for rule in self._ruleset.rules.get(chain, ()):
                found = found - {"next"} | self._rule(chain, rule)
                if "next" not in found:
                    break
            self._known[chain] = {"return" if end == "next" else end for end in found}
        return self._known[chain]

    def _rule(self, chain: _Name, statements: list[Json]) -> set[str]:
        otherwise: set[str] = set()
        for kind, body in (pair for statement in statements for pair in statement.items()):
            if kind in _ENDS:
                return otherwise | {_ENDS[kind]}
            if kind in ("jump", "goto"):
                ends = self.ends((*chain[:2], body["target"]))
                return otherwise | {"next" if (kind, end) == ("jump", "return") else end for end in ends}
            if kind == "vmap":
                return otherwise | self._mapped(chain, body)
            matches = self._matches(chain, body) if kind == "match" else kind in _WITHOUT_EFFECT or None
            if matches is False:
                break
            if matches is None:
                otherwise = {"next"}
        return {"next"}

    def _mapped(self, chain: _Name, vmap: Json) -> set[str]:
        found: set[str] = set()
        for key, verdict in self._looked_up(chain, vmap["data"])["set"]:
            matches = self._matches(chain, {"op": "==", "left": vmap["key"], "right": key})
            if matches is not False:
                found |= self._rule(chain, [verdict])
            if matches:
                return found
        return found | {"next"}

    def _matches(self, chain: _Name, match: Json) -> bool | None:
        value, wanted, how = self._value(match["left"]), self._looked_up(chain, match["right"]), match["op"]
        if value is _ABSENT:
            return False
        if how in ("==", "in", "!="):
            is_equal = _equals(value, wanted)
            return None if is_equal is None else is_equal != (how == "!=")
        if isinstance(value, int) and isinstance(wanted, int):
            return {"<": value < wanted, ">": value > wanted, "<=": value <= wanted, ">=": value >= wanted}.get(how)
        return None

    def _looked_up(self, chain: _Name, wanted: Any) -> Any:
        is_name = isinstance(wanted, str) and wanted.startswith("@")
        return {"set": self._ruleset.sets.get((*chain[:2], wanted[1:]), [])} if is_name else wanted

    def _value(self, expression: Any) -> Any:
        match expression:
            case {"payload": {"protocol": header, "field": field}}:
                return self._packet.get(header) or self._packet.get(f"{header} {field}")
            case {"meta": {"key": key}} | {"ct": {"key": key}}:
                return self._packet.get(f"{next(iter(expression))} {key}")
            case {"fib": {"result": "type", "flags": [address] | ["daddr" as address, "iif"] | str(address)}}:
                return self._packet.get(f"fib {address}")
            case {"concat": parts}:
                values = [self._value(part) for part in parts]
                return _ABSENT if _ABSENT in values else values
            case _:
                return None


def _equals(value: Any, wanted: Any) -> bool | None:
    match wanted:
        case {"set": [*choices]} | [*choices]:
            results = {_equals(value, one) for one in choices}
            return True if True in results else None if None in results else False
        case {"elem": {"val": inner}} | {"set": inner}:
            return _equals(value, inner)
        case {"concat": parts} if isinstance(value, list):
            results = set(map(_equals, value, parts))
            return False if False in results else None if None in results else True
        case {"range": [int(low), int(high)]} if isinstance(value, int):
            return low <= value <= high
    if isinstance(value, IPv4Network | IPv6Network):
        return _is_within(value, wanted)
    if type(value) is not type(wanted) or wanted == "untracked":  # `notrack` is not followed.
        return None
    return fnmatchcase(value, wanted) if isinstance(value, str) else bool(value == wanted)


def _is_within(hosts: IPv4Network | IPv6Network, wanted: Any) -> bool | None:
    match wanted:
        case {"prefix": {"addr": address, "len": length}}:
            low = high = f"{address}/{length}"
        case {"range": [low, high]}:
            pass
        case _:
            low = high = wanted
    try:
        first, last = ip_network(low, strict=False)[0], ip_network(high, strict=False)[-1]
    except ValueError:
        return None
    if int(first) <= int(hosts[0]) and int(hosts[-1]) <= int(last):
        return True
    return False if hosts.num_addresses == 1 or last.is_loopback else None  # Clients may also come through a router.
