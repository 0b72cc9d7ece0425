"""Finds the routes that replies from the virtual IPs would take. Blocks, and sends nothing.

Clients are found in open TCP connections and in the last day of `ip tcp_metrics`, and are grouped into /24 or /64
networks. Only the first `ROWS_MAX` rows of each kernel table are read. Of several gateways, the lowest is compared. In
IPv4 rules, `suppress_prefixlength`, `blackhole` and `unreachable` are ignored. Nexthop objects are not seen with
`nexthop_compat_mode=0`.
"""

from __future__ import annotations

import socket
from ipaddress import ip_address, ip_network
from typing import TYPE_CHECKING

from coroctl.conf.accepted_differences import Kind
from coroctl.daemon.checks.comparison.traits import State, Trait
from coroctl.daemon.system.netlink import routes, rtnetlink, tcp_peers

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from coroctl.daemon.system.netlink.routes import Network, Route
    from coroctl.model import VirtualIp

NETWORKS_MAX = 32
"""So many routes are compared at most, the widest first, and as many networks of clients."""


def clients(ips: Sequence[VirtualIp], nodes: Collection[str]) -> list[Network]:
    """Return the networks of recent clients. Private ones come first, since container bridges collide with those."""
    local = [ip_network(one.with_prefix, strict=False) for one in ips]
    seen = map(ip_address, tcp_peers.of([one.ip for one in ips]).difference(nodes))
    remote = (one for one in seen if not one.is_link_local and not any(one in network for network in local))
    found = {ip_network((one, 24 if one.version == 4 else 64), strict=False) for one in remote}
    by_range = {one.supernet(8): one for one in sorted(found, key=str)}  # One large site must not fill the list.
    return sorted(found, key=lambda one: (not one.is_private, by_range[one.supernet(8)] != one, str(one)))[
        :NETWORKS_MAX
    ]


def measure(ips: Sequence[VirtualIp], served: Sequence[Network], wanted: Sequence[Trait]) -> Iterator[Trait]:
    """Yield the route to each network that is in this host's tables, has clients, or is wanted by the master."""
    devices, own = {one.device for one in ips}, {one.address for one in rtnetlink.addresses()}
    listed = set()
    for ip, _, _ in ips:
        family, numbers = rtnetlink.family_of(ip), routes.tables_for(ip)
        tables = [routes.table(family, number) for number in numbers]
        theirs = {ip_network(one.subject): one for one in wanted if one.kind is Kind.ROUTE and one.ip == ip}
        networks: list[Network] = []
        if (family, numbers) not in listed:  # Otherwise an earlier virtual IP has the same routes.
            listed.add((family, numbers))
            known = {one.network for table in (*tables, routes.table(family)) for one in table}
            known.add(ip_network(ip).supernet(new_prefix=0))  # A long table may list its default route last.
            networks = sorted(known, key=lambda one: (one.prefixlen, one))[:NETWORKS_MAX]
            networks += (one for one in served if one.version == ip_address(ip).version)
        for network in dict.fromkeys((*networks, *theirs)):
            if network in theirs and not own.isdisjoint((theirs[network].gateway, str(network.network_address))):
                continue  # The master's route leads to this very host.
            yield _trait(ip, network, _route_to(network, ip, tables), devices, has_clients=network in served)


def _trait(ip: str, network: Network, route: Route | None, devices: set[str], *, has_clients: bool) -> Trait:
    """A route counts if it is the default, or has two signs of use: clients, a gateway, the service's device."""
    if route is None or not route.device:
        return Trait(Kind.ROUTE, str(network), State.UNKNOWN if route else State.MISSING, ip)
    device = socket.if_indextoname(route.device)
    is_needed = not network.prefixlen or sum((has_clients, bool(route.gateway), device in devices)) >= 2
    trait = Trait(Kind.ROUTE, str(network), State.WORKS, ip, is_needed, device)
    return trait._replace(network=str(route.network), gateway=route.gateway, on_service_device=device in devices)


def _route_to(network: Network, source: str, tables: Sequence[Sequence[Route]]) -> Route | None:
    """Return the route for a network as a whole. One address of it may be banned, or have a route of its own."""
    parts = []
    for sevenths in (1, 4, 6):
        route = _lookup(str(network[network.num_addresses * sevenths // 7]), source, tables)
        if route and route.network.prefixlen <= network.prefixlen:
            return route
        parts.append(route)
    return parts[0] if all(parts) else None


def _lookup(address: str, source: str, tables: Sequence[Sequence[Route]]) -> Route | None:
    """The kernel refuses to look up from an IPv4 source that the host lacks, so its tables are searched here."""
    if ":" in source:
        return routes.get(address, source)
    target = ip_address(address)
    for table in tables:
        if matching := [one for one in table if target in one.network]:
            return max(matching, key=lambda one: one.network.prefixlen)
    return routes.get(address)
