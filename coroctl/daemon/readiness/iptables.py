"""Translates the output of iptables-save for `ruleset.py`. Pure.

nftables' JSON leaves out what iptables' extensions match, and knows nothing of iptables-legacy.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from coroctl.daemon.readiness.ruleset import Json

_QUOTED = re.compile(r'"(?:\\.|[^"\\])*"')
_OPTION = re.compile(r"(! )?(--?[a-z][\w-]*)((?: [^-! ]\S*)*)")
_TARGETS = {"NFQUEUE": "queue"} | {
    name.upper(): name for name in ("accept", "drop", "reject", "return", "dnat", "redirect", "tproxy", "synproxy")
}
_PRIORITIES = {"raw": -300, "mangle": -150, "nat": -100}
_META = {"-p": "l4proto", "-i": "iifname", "-o": "oifname"}


def translated(saved: str, family: str, suffix: str = "") -> Iterator[Json]:
    """Yield the chains and rules. `suffix` follows the name of each table."""
    table = ""
    chains: set[str] = set()
    for line in saved.splitlines():
        place = {"family": family, "table": table + suffix}
        if line.startswith("*"):
            table, chains = line[1:], set()
        elif line.startswith(":"):
            name, policy = line[1:].split()[:2]
            chains.add(name)
            base = {"hook": name.lower(), "policy": policy.lower(), "prio": _PRIORITIES.get(table, 0)}
            yield {"chain": {**place, "name": name, **(base if policy != "-" else {})}}
        elif line.startswith("-A "):
            name, _, rule = _QUOTED.sub("text", line[3:]).partition(" ")
            yield {"rule": {**place, "chain": name, "expr": list(_statements(rule, family, chains))}}


def _statements(rule: str, family: str, chains: Collection[str]) -> Iterator[Json]:
    for negated, option, words in _OPTION.findall(rule):
        value = words.strip()
        if option in ("-j", "-g"):
            verb = "jump" if option == "-j" else "goto"
            yield {verb: {"target": value}} if value in chains else {_TARGETS.get(value, "continue"): None}
            return
        if option not in ("-m", "--comment") or (option == "-m" and value in ("rpfilter", "socket")):
            left, right = _compared(option, value, family)
            yield {"match": {"op": "!=" if negated else "==", "left": left, "right": right}}


def _compared(option: str, value: str, family: str) -> tuple[Json, Any]:
    if option in _META:
        return {"meta": {"key": _META[option]}}, value.replace("+", "*")
    if option in ("-s", "-d"):
        return {"payload": {"protocol": family, "field": f"{option[1]}addr"}}, value
    if option in ("--dport", "--dports", "--sport", "--sports"):
        ranges = [{"range": [int(one.split(":")[0]), int(one.split(":")[-1])]} for one in value.split(",")]
        return {"payload": {"protocol": "th", "field": option[2:7]}}, ranges
    if option in ("--state", "--ctstate"):
        return {"ct": {"key": "state"}}, value.lower().split(",")
    if option == "--pkt-type":
        return {"meta": {"key": "pkttype"}}, value.replace("unicast", "host")
    # To ip6tables, a local address is UNICAST as well.
    if option in ("--src-type", "--dst-type") and not (family == "ip6" and "UNICAST" in value):
        return {"fib": {"result": "type", "flags": [f"{option[2]}addr"]}}, value.lower().split(",")
    if (option, value) == ("--tcp-flags", "FIN,SYN,RST,ACK SYN"):
        return {"payload": {"protocol": "tcp", "field": "flags"}}, "syn"
    return {}, value
