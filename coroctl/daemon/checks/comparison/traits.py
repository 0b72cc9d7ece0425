"""What clients depend on in a host, which of it came with the master's role, and what a standby lacks. Pure.

The kinds of differences that a standby can have are:

- `route`: the route to clients is missing or different, or its gateway does not answer.
- `mtu`, `frames`: the virtual IP's device has a smaller MTU, or loses full-size packets.
- `forwarding`: IP forwarding is off.
- `hook`: a hook is missing or cannot run.
- `port`: a firewall blocks a port of the service.

A setting that a `demote` hook removes is reported, too, if the master had it before its promotion.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.accepted_differences import Kind

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence


class State(Enum):
    WORKS = "works"
    MISSING = "missing"
    BROKEN = "broken"
    """It exists but fails, like a route whose gateway does not answer."""
    UNKNOWN = "unknown"
    """Its measurement takes several rounds, during which it keeps its origin."""


class Trait(NamedTuple):
    """One measurement. A host leaves out what it cannot measure, and that is not compared."""

    kind: Kind
    subject: str
    """The destination network, the address family, the hook or the port; empty for the device of `ip`."""
    state: State
    ip: str = ""
    """The virtual IP for which it was measured."""
    is_needed: bool = True
    """False if nothing suggests that clients depend on it."""
    device: str = ""
    size: int = 0
    """The MTU, or the bytes of the packet that was tried."""
    network: str = ""
    """The destination of the route that the kernel has chosen."""
    gateway: str = ""
    on_service_device: bool = False
    has_bridge: bool = False
    """Whether the host has a bridge for containers or VMs, whose manager switches forwarding on."""
    is_own: bool = False
    """Whether it counts as the master's own, even if `Origins` has not seen it before the promotion."""

    @property
    def key(self) -> tuple[Kind, str, str]:
        return self.kind, self.subject, self.ip

    @property
    def way(self) -> str:
        """Where a route leads, apart from what hosts choose for themselves: device names and advertised routers."""
        if not self.on_service_device:
            return "other-gateway" if self.gateway else "other-link"
        return "router" if self.gateway.startswith("fe80:") else self.gateway or "link"

    @property
    def setting(self) -> str:
        """Identifies the setting behind this trait, with its value, in the same way on every host."""
        value = (self.network, self.way) if self.kind is Kind.ROUTE else (self.subject, self.size, self.has_bridge)
        return " ".join(map(str, (self.kind.value, self.ip, *value)))


class Profile(NamedTuple):
    """What a host tells the others."""

    traits: tuple[Trait, ...] = ()
    own: frozenset[str] = frozenset()
    """The host has these settings regardless of its role, as `Origins` has found."""
    taken_us: int = 0
    """When the host measured, by its own clock; 0 if it has not."""

    def requires(self, trait: Trait) -> bool:
        """Return True if this trait works regardless of the role, which repairs no switch port and installs no hook."""
        is_own = trait.is_own or trait.setting in self.own or trait.kind in (Kind.FRAMES, Kind.HOOK)
        return is_own and trait.state is State.WORKS


class Origins(NamedTuple):
    """Divides a host's settings into its own, and those that the virtual IP, a hook or the service may have made."""

    own: frozenset[str] = frozenset()
    acquired: frozenset[str] = frozenset()
    """These appeared while the host was master. They stay here for as long as they last, also after a demotion."""
    in_role: bool = False
    """Whether the role may have changed the host since the last measurement."""

    def after(self, traits: Sequence[Trait]) -> Origins:
        """Return the origins after a measurement."""
        now = frozenset(one.setting for one in traits if one.state is State.WORKS or one.network)
        unknown = {one.setting for one in traits if one.state is State.UNKNOWN}
        if self.in_role:
            return self._replace(acquired=(now | unknown) - self.own)
        now |= unknown & (self.own | self.acquired)
        return Origins(now - self.acquired, now & self.acquired)

    def confirmed_by(self, other: Profile) -> Origins:
        """Adopt the settings that another host has without the role, such as a route that was added everywhere."""
        return self._replace(own=self.own | (self.acquired & other.own), acquired=self.acquired - other.own)


class Difference(NamedTuple):
    master: Trait
    standby: Trait

    @property
    def name(self) -> tuple[Kind, str]:
        """The kind and the subject by which it is accepted. Of two routes, the narrower one is the cause."""
        network = self.standby.network and max(self.master.network, self.standby.network, key=_prefix)
        return self.master.kind, network or self.standby.subject or self.standby.device


def differences(master: Profile, standby: Iterable[Trait]) -> Iterator[Difference]:
    """Yield what works on the master regardless of its role, and is lacking on the standby."""
    measured = {one.key: one for one in standby if one.state is not State.UNKNOWN}
    for theirs in master.traits:
        ours = measured.get(theirs.key)
        if ours is None or not master.requires(theirs) or not _lacks(theirs, ours):
            continue
        wider = measured.get((Kind.ROUTE, theirs.network, theirs.ip), ours)
        if wider is not ours and wider.state is ours.state is State.MISSING:
            continue  # One lost route is one difference, however many networks of clients lie behind it.
        yield Difference(theirs, ours)


def _lacks(master: Trait, standby: Trait) -> bool:
    if not master.is_needed and not (master.has_bridge and standby.has_bridge):
        return False
    if standby.state is not State.WORKS:
        return standby.is_needed or standby.kind is not Kind.PORT
    if master.kind is Kind.ROUTE:
        is_attached = standby.way == "link" and _prefix(standby.network) >= _prefix(standby.subject) > 0
        takes_detour = master.way == "link" and standby.on_service_device
        have_gateways = all(one.gateway and one.on_service_device for one in (master, standby))
        may_be_same = have_gateways and master.network == standby.network and "router" in (master.way, standby.way)
        return master.way != standby.way and not (is_attached or takes_detour or may_be_same)
    return master.kind is Kind.MTU and standby.size < master.size


def _prefix(network: str) -> int:
    return int(network.partition("/")[2] or -1)
