"""Try the service's ports between the hosts, as the standbys' probes will. A closed one would fail the final drill.

A standby has neither the virtual IP nor the service yet, so each packet goes to the host's own address on that device,
and only has to pass its firewall.
"""

from __future__ import annotations

from itertools import permutations
from typing import TYPE_CHECKING

from coroctl.conf import virtual_ips
from coroctl.setup.hosts import ports, proof
from coroctl.shell_commands import word
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.conf.cluster import Cluster
    from coroctl.setup.hosts.survey import Facts

_RULES = "{ nft list ruleset; iptables-save; ip6tables-save; } 2>/dev/null"


def check_ports(cluster: Cluster, hosts: Sequence[Facts], *, forced: bool) -> str:
    """Return why the set-up must not go on, in several lines; empty if it may. A mere doubt is printed as a warning.

    Nothing is tried while a host lacks Python.
    """
    by_name = {host.name: host for host in hosts}
    servers = [by_name[node.name] for node in cluster.hosts]
    paths = list(_list_paths(cluster, servers)) if cluster.listener.service_probe else []
    if not paths or not all(ports.has_python(host.login) for host in servers):
        return ""
    closed = _find_closed(paths)
    if not closed:
        return ""
    open_ports = sorted({path.port for path in paths} - {path.port for path in closed})
    report = f"the service's ports are closed between the hosts:{ports.describe_closed(closed)}"
    # Without a drill, a firewall that admits only the clients is no obstacle: the standbys abstain (S3).
    is_harmless = len(closed) == len(paths) and not proof.can_drill(cluster)
    if forced or is_harmless:
        print(f"Warning: {report}")
    elif all(_has_rule_for_virtual_ip(cluster, by_name[name]) for name in {path.receiver.name for path in closed}):
        print(f"Warning: unless the firewall's rules for the virtual IP admit them, {report}")
    else:
        return f"{report}\n{_advise(sorted({path.port for path in closed}), open_ports)}"
    return ""


def _list_paths(cluster: Cluster, servers: Sequence[Facts]) -> Iterator[ports.Path]:
    """Yield a path for each port and pair of hosts, once for each network of the virtual IPs."""
    ips = virtual_ips.usable(cluster.listener.cloud_ip)
    virtual = {ip.ip for ip in ips}
    networks = dict.fromkeys((ip.device, ":" in ip.ip) for ip in ips)

    def find_address(host: Facts, device: str, *, is_ipv6: bool) -> str:
        own = (found for found in host.addresses if found.device == device and found.address not in virtual)
        return next((found.address for found in own if (":" in found.address) == is_ipv6), "")

    peers = []
    for node, host in zip(cluster.hosts, servers, strict=True):
        default = node.cloud_ip_dev or cluster.listener.cloud_ip_dev
        addresses = (find_address(host, device or default, is_ipv6=is_ipv6) for device, is_ipv6 in networks)
        peers.append(ports.Peer(host.name, tuple(addresses), host.login))
    for sender, receiver in permutations(peers, 2):
        for network, ends in enumerate(zip(sender.addresses, receiver.addresses, strict=True)):
            for port in cluster.ihttpd_ports if all(ends) else ():
                yield ports.Path(sender, receiver, network, "tcp", port, is_service=True)


def _find_closed(paths: Sequence[ports.Path]) -> list[ports.Path]:
    results = ports.send_packets(paths)
    # A container's port is forwarded past the input rules, but only where the container runs.
    forwarded = {path.port for path, result in results.items() if result.is_lost and not result.error}
    return ports.find_failures([path for path in paths if results[path].has_failed and path.port not in forwarded])


def _has_rule_for_virtual_ip(cluster: Cluster, host: Facts) -> bool:
    patterns = " ".join(f"-e {word(ip.ip)}" for ip in virtual_ips.usable(cluster.listener.cloud_ip))
    return host.passes(f"{_RULES} | grep -qwF {patterns}")


def _advise(closed: Sequence[int], open_ports: Sequence[int]) -> str:
    advice = "The standbys probe every service port on the master."
    if open_ports:
        options = " ".join(f"--service-port {port}" for port in open_ports)
        advice += f" If clients do not use {listed(map(str, closed))}, give {options} instead."
    return f"{advice} If the service opens its ports itself, give --force."
