"""Try the cluster's ports between the hosts with real packets, and name the closed ones.

Datagrams first come from an unused port, because a node's own open the way back through a stateful firewall. Those that
are lost are repeated as the daemons send them. If they pass then, the cluster would work, and there is only a warning.
"""

from __future__ import annotations

import json
import secrets
import shlex
from concurrent.futures import ThreadPoolExecutor
from importlib.resources import files
from ipaddress import ip_address
from itertools import permutations
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.conf.cluster import read_cluster
from coroctl.conf.document import Document
from coroctl.conf.link_ports import udp_ports
from coroctl.errors import CoroctlError
from coroctl.setup.hosts.firewalls import Rule, advice, grouped
from coroctl.setup.hosts.port_packets import Packet
from coroctl.shell_commands import word
from coroctl.sources.remote.transport.route import is_address
from coroctl.words import listed, plain

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from coroctl.setup.hosts.login import Login

TITLE: Final = "try the cluster's ports"
_PYTHON: Final = '"$(command -v python3 || command -v /opt/coroctl/bin/python3 || echo /usr/libexec/coroctl-python)"'


class Peer(NamedTuple):
    name: str
    addresses: tuple[str, ...]
    """They are ordered by link, as in the nodelist."""
    login: Login | None
    """Without a login, only its TCP port is tried, and its corolistener must be running."""


class Path(NamedTuple):
    sender: Peer
    receiver: Peer
    link: int
    protocol: str
    port: int
    is_service: bool = False

    def packet(self, *, as_daemon: bool) -> Packet:
        is_privileged = self.protocol == "tcp" and not self.is_service
        unused = secrets.choice(range(512, 1024) if is_privileged else range(61000, 65536))
        source, target = self.sender.addresses[self.link], self.receiver.addresses[self.link]
        return Packet(self.protocol, source, target, self.port, self.port if as_daemon else unused)


class PacketResult(NamedTuple):
    error: str
    """The name of the sender's errno; empty if it has sent its datagram, or has connected."""
    is_lost: bool
    has_failed: bool


def has_python(login: Login) -> bool:
    return login.run(f"test -x {_PYTHON}").code == 0


def insist_open(conf: bytes, peers: Sequence[Peer], newcomer: str = "") -> None:
    """Raise CoroctlError unless the ports of `conf` are open between all peers, or between `newcomer` and the others.

    The hosts need Python. Their daemons may be running.
    """
    peers = [peer._replace(addresses=tuple(_numeric(name, peers) for name in peer.addresses)) for peer in peers]
    paths = list(_paths(Document.parse(conf), peers, newcomer))
    closed = find_failures(find_failures(paths))
    udp = [path for path in closed if path.protocol == "udp"]
    both_ways = {*udp, *(path._replace(sender=path.receiver, receiver=path.sender) for path in udp)}
    report = describe_closed(closed)
    if closed != udp or find_failures(find_failures(both_ways, as_daemon=True), as_daemon=True):
        elsewhere = "If they stay closed, check the sender's outgoing rules, the routes, and any filter in between."
        raise CoroctlError(f"ports are closed between the hosts:{report}\n{elsewhere}")
    if closed:
        print(f"Warning: the cluster can work, but these ports admit only replies, or certain source ports:{report}")


def describe_closed(closed: Collection[Path]) -> str:
    """Return the closed ports and the commands that open them, with a newline before each line."""
    return "".join(f"\n{plain(line)}" for line in (*_findings(closed), *_remedies(closed)))


def _numeric(name: str, peers: Sequence[Peer]) -> str:
    """Resolve a name of the nodelist. A host may know its own name as 127.0.1.1."""
    if not name or is_address(name):
        return name
    for login in filter(None, (peer.login for peer in peers)):
        for address in filter(is_address, login.run(f"getent ahosts -- {word(name)}").text.split()):
            if not ip_address(address).is_loopback:
                return address
    raise CoroctlError(f"no host can resolve {plain(name)}")


def _paths(conf: Document, peers: Sequence[Peer], newcomer: str) -> Iterator[Path]:
    port, corosync = read_cluster(conf).listener.port, udp_ports(conf)
    for sender, receiver in permutations(peers, 2):
        for link, ends in enumerate(zip(sender.addresses, receiver.addresses, strict=False)):
            if all(ends) and sender.login and newcomer in ("", sender.name, receiver.name):
                yield Path(sender, receiver, link, "tcp", port)
                for number in filter(None, (port, corosync.get(link)) if receiver.login else ()):
                    yield Path(sender, receiver, link, "udp", number)


def find_failures(paths: Collection[Path], *, as_daemon: bool = False) -> list[Path]:
    """Send one packet on each path, and return the paths on which it fails."""
    return [path for path, result in send_packets(paths, as_daemon=as_daemon).items() if result.has_failed]


def send_packets(paths: Collection[Path], *, as_daemon: bool = False) -> dict[Path, PacketResult]:
    """Send one packet on each path, and return what has become of it."""
    keys = {path: str(number) for number, path in enumerate(paths)}
    senders: dict[Login, dict[str, Packet]] = {}
    receivers: dict[Login, dict[str, Packet]] = {}
    for path, key in keys.items():
        packet = path.packet(as_daemon=as_daemon)
        for side, login in ((senders, path.sender.login), (receivers, path.receiver.login)):
            if login:
                side.setdefault(login, {})[key] = packet
    trial = secrets.token_hex(8)
    _phase("expect", trial, receivers)
    errors, lost = _phase("send", trial, senders), _phase("collect", trial, receivers)
    results = {}
    for path, key in keys.items():
        error = errors.get(key, "")
        # A SYN that has arrived is refused as long as no daemon listens.
        is_expected = not error or (error == "ECONNREFUSED" and path.receiver.login is not None)
        results[path] = PacketResult(error, key in lost, has_failed=key in lost or not is_expected)
    return results


def _phase(phase: str, trial: str, packets: Mapping[Login, Mapping[str, Packet]]) -> dict[str, str]:
    program = shlex.quote(files(__package__).joinpath("port_packets.py").read_text())

    def run(login: Login) -> str:
        return login.output(f"{_PYTHON} -ISc {program} {phase} {trial}", json.dumps(packets[login]).encode())

    with ThreadPoolExecutor(32) as pool:
        return dict(line.split() for output in pool.map(run, packets) for line in output.splitlines())


def _findings(closed: Collection[Path]) -> Iterator[str]:
    ordered = sorted(closed, key=lambda path: path.receiver.name)
    for (receiver, link), paths in grouped(((path.receiver, path.link), path) for path in ordered).items():
        by_sender = grouped((path.sender.name, f"{path.protocol.upper()} {path.port}") for path in paths)
        for ports, senders in grouped((ports, sender) for sender, ports in by_sender.items()).items():
            yield f"  from {listed(senders)} to {receiver.name} ({receiver.addresses[link]}): {listed(ports)}"


def _remedies(closed: Collection[Path]) -> Iterator[str]:
    rules = ((path.receiver, Rule(path.sender.addresses[path.link], path.protocol, path.port)) for path in closed)
    for host, its_rules in sorted(grouped(rules).items()):
        yield from advice(host.name, host.login, its_rules)
