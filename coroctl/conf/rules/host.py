"""Check what the file needs of the host that it is for: its name and addresses, other nodes' names, folders."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address
from posixpath import dirname

from coroctl.conf.findings import LocalFacts
from coroctl.conf.lint_input import Link, Node, Remark, Subject, error, rule, same
from coroctl.words import quoted


def _own(subject: Subject) -> Node | None:
    """Return this host's node, as corosync finds it: by its name first, then by an address."""
    facts = subject.facts
    names = {same(name) for name in (facts.hostname, facts.hostname.partition(".")[0]) if name}
    local = _local(facts)
    exact = (node for node in subject.nodes if same(facts.hostname) in map(same, _given(node)))
    by_name = (node for node in subject.nodes if not names.isdisjoint(_names(node)))
    by_address = (
        node for node in subject.nodes if any(not local.isdisjoint(_found(link, facts)) for link in node.links)
    )
    return next(exact, None) or next(by_name, None) or next(by_address, None)


def _local(facts: LocalFacts) -> set[str]:
    """Return this host's addresses; those of IPv6 also with their zone, as in ``fe80::1%eth0``."""
    zoned = {same(f"{one.address}%{one.device}") for one in facts.addresses if ":" in one.address}
    return zoned | {same(one.address) for one in facts.addresses}


def _given(node: Node) -> list[str]:
    return [name for name in (node.get("name"), *(link.value for link in node.links if link.address is None)) if name]


def _names(node: Node) -> set[str]:
    return {same(one) for name in _given(node) for one in (name, name.partition(".")[0])}


def _found(link: Link, facts: LocalFacts) -> set[str]:
    """Return the addresses that the link has, as far as this host can say."""
    if link.address is None:
        return {same(one) for one in facts.resolve(link.value) or ()}
    address, _, zone = link.same.partition("%")
    return {address if zone.isdecimal() else link.same}  # the facts have no numbers of devices


@rule("local-node")
def _local_node(subject: Subject) -> Iterator[Remark]:
    """Measured: "No valid name found for local host", exit 8."""
    hostname = subject.facts.hostname
    links = [link for node in subject.nodes for link in node.links if link.address is None]
    unknown = any(subject.facts.resolve(link.value) is None for link in links)
    if hostname and subject.nodes and not unknown and not _own(subject):
        names = f"{quoted(hostname)} and its addresses"
        message = f"this host is not in the nodelist (looked for {names}); corosync does not start here"
        yield error(subject.line("nodelist.node"), message)


@rule("own-address")
def _own_address(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync starts with an address that the host does not have, or with loopback, and stays alone."""
    own = _own(subject) if subject.facts.hostname and len(subject.nodes) > 1 else None
    local = _local(subject.facts)
    for link in own.links if own else ():
        found = _found(link, subject.facts)
        if link.address is None and any(ip_address(one).is_loopback for one in found):
            message = f"{quoted(link.value)} is {min(found)} on this host, where no other node reaches it"
            yield error(link.line, message, "correct it in /etc/hosts, or write the address here")
        elif found and found.isdisjoint(local):
            yield error(link.line, *_not_here(subject, link))


def _not_here(subject: Subject, link: Link) -> tuple[str, str]:
    """Return message and hint for an own address that is missing. The host may have taken another node's name."""
    local, message = _local(subject.facts), f"this host does not have its address {quoted(link.value)}"
    for node in subject.nodes:
        is_here = any(not local.isdisjoint(_found(one, subject.facts)) for one in node.links)
        if is_here and link not in node.links:
            who = quoted(node.get("name") or node.links[0].value)
            why = f"it has the address of {who}, but the host name {quoted(subject.facts.hostname)} of another node"
            return f"{message}: {why}", "corosync finds its node by the host name: correct it with hostnamectl"
    return message, "check with: ip address"


@rule("unresolved")
def _unresolved(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync exits with 8 if it cannot resolve the address of any node."""
    for link in (link for node in subject.nodes for link in node.links if link.address is None):
        if subject.facts.resolve(link.value) == ():
            message = f"this host cannot resolve {quoted(link.value)}; corosync does not start here"
            yield error(link.line, message, "add it to /etc/hosts, or write the address here")


@rule("folder")
def _folder(subject: Subject) -> Iterator[Remark]:
    """Measured: corosync exits with 7 if the folder of its log is missing, even if to_logfile is off."""
    for entry in subject.entries():
        is_log = entry.key == "logfile" and entry.path.startswith("logging.")
        folder = dirname(entry.value) if is_log else entry.value if entry.path == "system.state_dir" else ""
        if folder and subject.facts.size(folder) == -1:
            message = f"the folder {quoted(folder)} does not exist; corosync does not start here"
            yield error(entry.line, message, f"mkdir {folder}")
