"""Check the nodelist: ids, names, addresses."""

from __future__ import annotations

from collections.abc import Iterator

from coroctl.conf.lint_input import Node, Remark, Subject, error, repeated, rule, warning
from coroctl.conf.schema import LINKS, U32, integer
from coroctl.words import quoted

NAME_MAX = 64
"""The maximum length of a host name in Linux; corosync accepts longer ones."""
KNET_NODEIDS = 65536
"""knet needs nodeids below this one."""
NODES_MAX = 384
"""corosync's PROCESSOR_COUNT_MAX."""
_FAMILIES = {"ipv4": {4}, "ipv6": {6}}


@rule("no-nodelist")
def _no_nodelist(subject: Subject) -> Iterator[Remark]:
    """Measured: "No interfaces defined", exit 8; with interface{} alone no node has a known name, id or votes."""
    if not subject.nodes:
        line = subject.line("nodelist.node")
        yield error(line, "the file lists no nodes; corosync does not start", "nodelist { node { ... } }")


@rule("too-many-nodes")
def _too_many(subject: Subject) -> Iterator[Remark]:
    """Read in corosync: a link's list of members has a fixed size, and nothing checks it."""
    if len(subject.nodes) > NODES_MAX:
        message = f"the file lists {len(subject.nodes)} nodes; corosync has room for {NODES_MAX}"
        yield error(subject.nodes[NODES_MAX].line, message)


@rule("no-address")
def _no_address(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync ignores a node without any link address."""
    for node in subject.nodes:
        if not node.links:
            yield error(node.line, "the node has no ring0_addr; corosync ignores it, or does not start")
        elif node.get("ring0_addr") is None:
            yield warning(node.line, "the node has no ring0_addr, only other links")


@rule("nodeid")
def _nodeid(subject: Subject) -> Iterator[Remark]:
    """Measured: knet refuses a missing nodeid, 0 and large ones; udp and udpu make one of the IPv4 address."""
    for node in subject.nodes:
        value = node.get("nodeid")
        number = None if value is None else integer(U32, value)
        if value is None or number == 0:
            yield _without_nodeid(subject, node, "no nodeid" if value is None else "nodeid 0, which names no node")
        elif number and number >= KNET_NODEIDS and subject.cluster.transport == "knet":
            line = entry.line if (entry := node.entry("nodeid")) else node.line
            message = f"nodeid {number} is too large for knet; corosync does not start"
            yield error(line, message, f"ids below {KNET_NODEIDS}; each node needs a restart of corosync for it")


def _without_nodeid(subject: Subject, node: Node, what: str) -> Remark:
    entry = node.entry("nodeid")
    line = entry.line if entry else node.line
    if subject.cluster.transport == "knet" or any(link.address and link.address.version == 6 for link in node.links):
        return error(line, f"the node has {what}; corosync does not start")
    return warning(line, f"the node has {what}; corosync makes one of its IPv4 address", "give every node a nodeid")


@rule("nodeid-twice")
def _nodeid_twice(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync exits with 8 if two nodes have the same nodeid."""
    given = (entry for node in subject.nodes if (entry := node.entry("nodeid")))
    for number, line, first in repeated((integer(U32, entry.value), entry.line) for entry in given):
        yield error(line, f"nodeid {number} is used in line {first} already; corosync does not start")


@rule("name-missing")
def _no_name(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync starts if a name is missing, but not with several links; corosync-quorumtool shows a blank."""
    nameless = [node for node in subject.nodes if node.get("name") is None]
    if nameless:
        who = "the node has no name" if len(nameless) == 1 else f"{len(nameless)} nodes have no name"
        if len(subject.links) > 1:
            yield error(nameless[0].line, f"{who}; with several links corosync does not start", "name: its host name")
        else:
            yield warning(nameless[0].line, f"{who}; a nodeid is shown instead", "name: its host name")


@rule("name-twice")
def _name_twice(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync starts without a warning; but a command for one of the nodes would be ambiguous."""
    given = (entry for node in subject.nodes if (entry := node.entry("name")))
    for name, line, first in repeated((entry.value, entry.line) for entry in given):
        yield error(line, f"name {quoted(name)} is used in line {first} already")


@rule("name")
def _name(subject: Subject) -> Iterator[Remark]:
    """Report names that are hard to type or break tables; corosync accepts any text."""
    ids = {node.get("nodeid") for node in subject.nodes}
    for node in subject.nodes:
        entry = node.entry("name")
        if entry is None:
            continue
        if len(entry.value) > NAME_MAX:
            yield error(entry.line, f"the name has {len(entry.value)} characters; a host name has at most {NAME_MAX}")
        if any(character.isspace() for character in entry.value):
            yield error(entry.line, f"the name {quoted(entry.value)} has blanks")
        if entry.value in ids and entry.value != node.get("nodeid"):
            yield error(entry.line, f"the name {quoted(entry.value)} is the nodeid of another node")


@rule("address-twice")
def _address_twice(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync starts without a warning, and the two nodes never form a cluster."""
    seen: dict[str, int] = {}
    for node in subject.nodes:
        for link in node.links:
            if link.same in seen:
                yield error(link.line, f"address {quoted(link.value)} is used in line {seen[link.same]} already")
            seen.setdefault(link.same, link.line)


@rule("address-kind")
def _address_kind(subject: Subject) -> Iterator[Remark]:
    """Report addresses that other nodes cannot reach. A single node may use loopback (tests do)."""
    for node in subject.nodes:
        for link in node.links:
            found = link.address
            if found is None:
                continue
            if found.is_multicast or found.is_unspecified or link.same == "255.255.255.255":
                yield error(link.line, f"address {quoted(link.value)} is not a unicast address")
            elif found.is_loopback and len(subject.nodes) > 1:
                yield error(
                    link.line, f"address {quoted(link.value)} is a loopback address, which no other node reaches"
                )


@rule("links")
def _links(subject: Subject) -> Iterator[Remark]:
    """Measured: "Not all nodes have the same number of links", exit 8; an interface section counts as a link, too."""
    linked = [(node, {link.number for link in node.links}) for node in subject.nodes if node.links]
    for number, line in subject.links.items() if len(subject.links) > 1 else ():
        without = [node for node, numbers in linked if number not in numbers]
        if without:
            who = "no node has" if len(without) == len(subject.nodes) else f"the node in line {without[0].line} lacks"
            yield error(line, f"link {number} is set up here, and {who} a ring{number}_addr; corosync does not start")
    if len(subject.links) > 1 and subject.cluster.transport != "knet":
        line = subject.line("totem.transport")
        yield error(
            line, f"more than one link is not supported with {subject.cluster.transport}; corosync does not start"
        )


@rule("families")
def _families(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync exits with 8 if a link has IPv4 and IPv6 addresses, or others than ip_version asks for."""
    default = "ipv4" if subject.cluster.transport == "udp" else "ipv6-4"
    wanted = subject.get("totem.ip_version") or default
    versions: dict[int, set[int]] = {}
    for node in subject.nodes:
        for link in node.links:
            if link.address:
                versions.setdefault(link.number, set()).add(link.address.version)
    for number, found in sorted(versions.items()):
        line = subject.line(f"nodelist.node.ring{number}_addr")
        if len(found) > 1:
            yield error(line, f"link {number} has IPv4 and IPv6 addresses; corosync does not start")
        elif found - _FAMILIES.get(wanted, found):
            message = (
                f"link {number} has IPv{found.pop()} addresses, and ip_version is {wanted}; corosync does not start"
            )
            yield error(line, message, "ip_version: ipv4-6 takes both")


@rule("link-number")
def _link_number(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync exits with 8 if a link number is too high."""
    for node in subject.nodes:
        for entry in node.entries:
            number = entry.key.removeprefix("ring").removesuffix("_addr")
            if entry.key == f"ring{number}_addr" and number.isdecimal() and int(number) >= LINKS:
                yield error(entry.line, f"{entry.key}: links are 0 to {LINKS - 1}; corosync does not start")
