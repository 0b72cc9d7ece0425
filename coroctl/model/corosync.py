"""What corosync reports beside its nodes: votes, the quorum device, the token, pauses and its configuration."""

from typing import NamedTuple

from coroctl.model.nodes import NodeId


class Pause(NamedTuple):
    """A period in which corosync itself was not scheduled on a processor."""

    at: float
    """The end of the pause, in seconds since 1970."""
    ms: int


class Quorum(NamedTuple):
    """The votes as corosync counts them, and how many of them a majority needs."""

    present: int
    needed: int
    expected: int
    highest_expected: int
    flags: tuple[str, ...]
    """The flags in corosync-quorumtool's words: Quorate, 2Node, WaitForAll, Qdevice ..."""
    ring_id: str
    """``nodeid.sequence``, the sequence in hexadecimal, as corosync-quorumtool prints it; empty if not known."""
    provider: str = ""
    tie_breaker: str = ""
    """With auto_tie_breaker: lowest, highest, or node IDs; otherwise, or if not known, empty."""

    @property
    def ring(self) -> int:
        """The sequence number of the membership, which rises with every change; 0 if it is not known."""
        try:
            return int(self.ring_id.partition(".")[2], 16)
        except ValueError:
            return 0


class Qdevice(NamedTuple):
    """The quorum device that this node's corosync has configured."""

    name: str
    votes: int
    alive: bool
    """Whether corosync-qdevice runs on this node, and answers corosync."""
    casts_vote: bool
    registered: bool = True
    """Whether corosync-qdevice has registered with corosync, as it does when it starts."""
    server: str = ""
    """The host and port of corosync-qnetd, which grants the vote; empty if none is configured."""
    server_state: str = ""
    """In corosync-qdevice's words: Connected, Connecting, Connect failed ...; empty if not known."""
    last_poll: float | None = None
    """When corosync-qdevice last told corosync whether it votes, in seconds since 1970; None if not known."""
    algorithm: str = ""
    """ffsplit or lms; empty if not known."""
    voters: tuple[NodeId, ...] | None = None
    """The members that get the device's vote; None if not known."""


class Token(NamedTuple):
    """The token, which goes from node to node and lets each of them send in turn."""

    timeout_ms: int | None
    """After this time without the token, corosync gives up the membership; computed from totem.token."""
    rotation_ms: int | None
    """The mean time between two arrivals of the token on this node."""
    losses: int | None
    """How often the token did not arrive in time, since corosync started."""
    retransmits: int | None
    """How many messages this node sent again because another one had missed them, since corosync started."""
    recent_losses: int = 0
    """The `losses` of the last 10 minutes."""
    recent_retransmits: int = 0

    def __str__(self) -> str:
        timeout, rotation, losses, retransmits = ("?" if number is None else number for number in self[:4])
        return f"rotation {rotation} ms, timeout {timeout} ms, losses {losses}, retransmits {retransmits}"


class Configuration(NamedTuple):
    """This node's configuration file, compared with what its corosync has loaded."""

    file: str
    loaded_version: int | None
    """totem.config_version as corosync has loaded it; 0 if the file gives none, None if corosync did not report it."""
    version: int | None
    """totem.config_version in the file as it is now; None if the file cannot be read."""
    sha256: str
    """The SHA-256 of the file as it is now, in hexadecimal; empty if the file cannot be read."""
    problem: str = ""
    """The first error in the file as it is now, with its line, as lint finds it on this host; empty if it has none."""
    newer_version: int | None = None
    """If corosync has exited because other nodes have a newer configuration: their version."""
    missing: bool = False
    """Whether the file is known not to exist."""
