"""Check the virtual IPs: whether a host can have them, and whether another one has them already."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from urllib.parse import urlsplit

from coroctl.conf import proxmox, virtual_ips
from coroctl.conf.lint_input import Remark, Subject, address, error, rule, warning
from coroctl.model import VirtualIp

_KEY = "corolistener.cloud_ip"
_RESERVED_ANYCAST = range(0xFDFF_FFFF_FFFF_FF80, 0xFE00_0000_0000_0000)
"""The interface identifiers that RFC 2526 reserves in every /64."""


def _listed(subject: Subject) -> tuple[VirtualIp, ...]:
    return virtual_ips.usable(subject.cluster.listener.cloud_ip)


@rule("cloud-ip")
def _kind(subject: Subject) -> Iterator[Remark]:
    """Report addresses that a single host cannot have, such as loopback, multicast and reserved ones."""
    for one in _listed(subject):
        if why := _unfit(ip_address(one.ip)):
            yield error(subject.line(_KEY), f"cloud_ip {one.ip} is {why}")


def _unfit(found: IPv4Address | IPv6Address) -> str:
    if isinstance(found, IPv6Address) and found.ipv4_mapped:
        return f"an IPv4-mapped address; write it as {found.ipv4_mapped}"
    if found.is_loopback:
        return "a loopback address"
    if found.is_multicast:
        return "a multicast address"
    if found.is_link_local and found.version == 6:
        return "link-local; use a global or unique local address"
    if found.is_unspecified or found.is_reserved or found.packed[0] == 0:
        return "reserved; no host can have it"
    return ""


@rule("cloud-ip-link-local")
def _link_local(subject: Subject) -> Iterator[Remark]:
    """Warn only: such an address works for clients on the same link."""
    for one in _listed(subject):
        if not one.is_ipv6 and ip_address(one.ip).is_link_local:
            yield warning(subject.line(_KEY), f"cloud_ip {one.ip} is link-local: routers do not forward it")


@rule("cloud-ip-twice")
def _twice(subject: Subject) -> Iterator[Remark]:
    """Report an address that is listed twice, in whatever spelling, and with whatever prefix length or device."""
    items = virtual_ips.items(subject.cluster.listener.cloud_ip or "")
    ips = [one.ip for item in items for one in virtual_ips.usable(item)]
    for ip in dict.fromkeys(ip for ip in ips if ips.count(ip) > 1):
        yield error(subject.line(_KEY), f"cloud_ip lists {ip} more than once")


@rule("cloud-ip-network")
def _network(subject: Subject) -> Iterator[Remark]:
    """Report addresses with a special meaning in their own network, or in one of this host's."""
    local = [(one.address, one.prefix) for one in subject.facts.addresses if address(one.address)]
    for one in _listed(subject):
        found, own = ip_address(one.ip), one.completed(subject.cluster.listener.cloud_mask, "")
        networks = {ip_network(pair, strict=False) for pair in ((own.ip, own.prefix), *local)}
        for network in sorted((network for network in networks if found in network), key=str):
            if not _unfit(found) and (role := _role_in(found, network)):
                yield error(subject.line(_KEY), f"cloud_ip {found} is {role} {network}")


def _role_in(found: IPv4Address | IPv6Address, network: IPv4Network | IPv6Network) -> str:
    if network.num_addresses <= 2:
        return ""
    if found == network.network_address:
        return "the address of the network" if found.version == 4 else "the subnet-router anycast address of"
    if found.version == 4:
        return "the broadcast address of" if found == network.broadcast_address else ""
    is_anycast = network.prefixlen == 64 and int(found) % 2**64 in _RESERVED_ANYCAST
    return "a reserved anycast address of" if is_anycast else ""


@rule("cloud-ip-of-node")
def _of_node(subject: Subject) -> Iterator[Remark]:
    """Report a virtual IP that is a node's own: when it moves, the node loses its address."""
    for one in _listed(subject):
        for node in subject.nodes:
            if any(link.same == one.ip for link in node.links):
                message = f"cloud_ip {one.ip} is the address of the node in line {node.line}"
                yield error(subject.line(_KEY), message, "use an address that is not assigned to any host")


@rule("cloud-ip-blanks")
def _blanks(subject: Subject) -> Iterator[Remark]:
    """Warn on Proxmox VE, whose tools can no longer edit a file that has a value with blanks."""
    value = subject.cluster.listener.cloud_ip or ""
    if len(value.split()) > 1 and (subject.facts.size(proxmox.PROGRAM) or 0) > 0:
        hint = f"cloud_ip: {virtual_ips.written(_listed(subject))}"
        yield warning(subject.line(_KEY), "Proxmox VE cannot parse a value with blanks", hint)


@rule("no-cloud-ip")
def _none(subject: Subject) -> Iterator[Remark]:
    """Warn only, because this may be intended: then only the service moves. A cluster for VMs alone needs none."""
    listener = subject.cluster.listener
    is_for_vms = not listener.service and any(node.replication for node in subject.cluster.nodes)
    if listener.present and not listener.cloud_ip and not is_for_vms:
        yield warning(subject.line(_KEY), "corolistener has no cloud_ip: there is no virtual IP")


@rule("node-check")
def _node_check(subject: Subject) -> Iterator[Remark]:
    """Report a check of a virtual IP: all nodes get the same result, and without a master none can pass."""
    host = None
    with suppress(ValueError):
        host = address(urlsplit(subject.cluster.listener.node_check or "").hostname or "")
    if any(one.ip == str(host) for one in _listed(subject)):
        message = "node_check requests the virtual IP, so no node can pass it while there is no master"
        hint = "an address of the node itself, such as 127.0.0.1"
        yield error(subject.line("corolistener.node_check"), message, hint)
