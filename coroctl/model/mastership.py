"""What corolistener reports about the master: its lease, virtual IPs, downtime and failover settings."""

from typing import Annotated, NamedTuple

from coroctl.model.nodes import NodeId, Trouble


class Lease(NamedTuple):
    """The right to be master, as far as this node's corolistener knows."""

    holder: NodeId
    term: int
    """Every new lease has a higher term than the one before."""
    lease_ms: int
    """How long the lease lasts if it is not renewed."""
    age_ms: int
    """Milliseconds since the messages that the lease rests on were sent (this node's lease) or received (another's)."""
    remaining_ms: int
    """Milliseconds until the lease ends; for another node's lease an upper bound."""


class Transition(NamedTuple):
    """One event in the course of a change of this node's role."""

    at: float
    """Seconds since 1970."""
    term: int
    event: str
    """The event's name in the log: claimed, lease, step, master ..."""
    detail: str
    took_us: int
    """The event's duration in microseconds; 0 if it has none."""


class FailoverSettings(NamedTuple):
    """The settings of this node's corolistener on which a forecast depends, with their defaults."""

    lease_ms: int = 1000
    slack_ms: int = 200
    """How much longer than the lease a voter's promise lasts."""
    heartbeat_ms: int = 200
    failback: bool = False
    failback_delay_ms: int = 60_000
    checks_ports: bool = True
    service_first: bool = False
    service_stop_ms: int = 30_000
    service_kill_ms: int = 500
    fencing: str = "none"
    takeover_waits: bool = False
    shared_disk: bool = False
    """Whether the service mounts a block device, on this node or on any online host."""
    recover_stopped: bool = False
    service_start_ms: int = 30_000
    vm_stop_ms: int = 60_000


class VirtualIp(NamedTuple):
    """An address with its prefix length and device. `str` gives it as cloud_ip takes it: ``10.0.0.100/24@eth0``."""

    ip: str
    """IPv4 or IPv6, in the shortest form."""
    prefix: int = 0
    """0 if it is not given; `completed` fills it in."""
    device: str = ""
    """Empty if it is not given; `completed` fills it in."""

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.ip

    @property
    def bits(self) -> int:
        return 128 if self.is_ipv6 else 32

    @property
    def with_prefix(self) -> str:
        return f"{self.ip}/{self.prefix}" if self.prefix else self.ip

    def completed(self, ipv4_prefix: int, device: str) -> "VirtualIp":
        """Return the value with defaults for what it does not give. An IPv6 address has the default prefix 128."""
        return VirtualIp(self.ip, self.prefix or (self.bits if self.is_ipv6 else ipv4_prefix), self.device or device)

    def __str__(self) -> str:
        return f"{self.with_prefix}@{self.device}" if self.device else self.with_prefix


class Downtime(NamedTuple):
    """The time from the service's last good answer to its first one on the present master."""

    term: int
    """The term of that master's lease."""
    node: NodeId
    ms: int | None
    """None if no running corolistener knows of an earlier answer, as after the cluster's start."""


ON_TIME_S = 10


class Work(NamedTuple):
    """The record of something planned that is under way (docs/internals/planned-work.md)."""

    kind: str
    """switchover, change, join, maintenance or drill."""
    node: NodeId | None = None
    """The node that it is about; of a switchover, the next master."""
    by: str = ""
    """Who asked for it; empty if nobody did, or if that is not known."""
    command: str = ""
    """Of a change: the command that requests it, without ``coroctl``."""
    version: int = 0
    """Of a change: the version of the configuration before it."""
    age_s: int = 0
    """Always 0 for a maintenance or a drill, which have no time limit."""
    allowed_s: int = ON_TIME_S
    done: bool = False

    @property
    def is_switching(self) -> bool:
        return self.kind == "switchover" and not self.done

    @property
    def is_on_time(self) -> bool:
        return self.age_s < self.allowed_s


class ServicePause(NamedTuple):
    """An operator has told the master to leave the service alone (docs/internals/pause-rules.md)."""

    by: str
    reason: str
    until: int
    """Seconds since 1970, by the master's clock."""
    problem: str = ""
    """Why the service does not work; empty if it has passed the master's last check."""


class Mastership(NamedTuple):
    """What this node's corolistener reports in addition to the roles."""

    master: NodeId | None = None
    """The node that holds the address and runs the service; None if this corolistener knows of none."""
    since: float | None = None
    """Since when this corolistener knows who is master, or that nobody is, in seconds since 1970."""
    lease: Lease | None = None
    address: str = ""
    """The first virtual IP, for example ``10.0.0.100/32``; empty if none is configured."""
    device: str = ""
    service: str = ""
    """The systemd unit that the master runs; empty if none is configured."""
    dead_man: str = "none"
    """What blocks the virtual IP if its node freezes: nftables, lifetime, or none (there is no address)."""
    warnings: Annotated[tuple[Trouble, ...], "warning_details"] = ()
    """Protections that are missing now."""
    alarms: Annotated[tuple[Trouble, ...], "alarm_details"] = ()
    """The alarms that are still raised."""
    change: str = ""
    """The configuration change in progress, in words; empty if there is none."""
    transitions: tuple[Transition, ...] = ()
    """The latest events, the oldest first."""
    stalls: int = 0
    """How often the daemon's main loop was more than 100 ms late."""
    longest_stall_ms: int = 0
    dropped: Annotated[tuple[tuple[str, int], ...], dict] = ()
    """The number of discarded datagrams, by reason."""
    replica_sync: int | None = None
    """How many standbys have each acknowledged commit; None without `replica_position`."""
    settings: FailoverSettings | None = None
    """None if the corolistener is of a release that does not report them."""
    membership_ms: int | None = None
    """How long corosync takes to drop a failed node: its token and consensus timeouts. None if not known."""
    switchover_waits_for: NodeId | None = None
    """The node that becomes master as soon as its replica has caught up."""
    virtual_ips: tuple[VirtualIp, ...] = ()
    """All virtual IPs, with this node's devices. A corolistener of an earlier release reports only `address`."""
    downtime: Downtime | None = None
    """None until the master's ports have answered and `service_check` has passed, and if its release does not tell."""
    single_copy_after_s: int = 0
    """After how long without its only standby a master commits alone; 0 if the key is unset, or cannot be relied on."""
    work: tuple[Work, ...] = ()
    pause: ServicePause | None = None
    has_service_check: bool = False
    """Whether `service_check` is set; False also if the corolistener is of a release that does not report it."""

    @property
    def journal_command(self) -> str:
        """The command that shows the journal of the service's units; empty if there is no service."""
        return " -u ".join(("journalctl", *self.service.split())) if self.service else ""

    @property
    def more_ips(self) -> str:
        """What follows the first virtual IP in a short text, such as `` (+2)``; empty if it is the only one."""
        return f" (+{len(self.virtual_ips) - 1})" if len(self.virtual_ips) > 1 else ""
