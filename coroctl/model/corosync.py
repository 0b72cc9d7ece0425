"""What corosync reports beside its nodes: votes, the quorum device, the token, pauses and its configuration."""

from typing import NamedTuple

from coroctl.model.nodes import NodeId


class Pause(NamedTuple):
    """A period in which corosync itself was not scheduled on a processor."""

    at: float
    """The end of the pause, in seconds since 1970."""
    ms: int
    """Its duration."""


class Quorum(NamedTuple):
    """The votes as corosync counts them, and how many of them a majority needs."""

    present: int
    """The votes that are present."""
    needed: int
    """The votes that quorum needs."""
    expected: int
    """The votes that corosync expects."""
    highest_expected: int
    """The highest number of votes that any node expects."""
    flags: tuple[str, ...]
    """The flags in corosync-quorumtool's words, such as ``Quorate``, ``2Node``, ``WaitForAll`` and ``Qdevice``."""
    ring_id: str
    """``nodeid.sequence``, the sequence in hexadecimal, as corosync-quorumtool prints it; empty if not known."""
    provider: str = ""
    """The value of quorum.provider."""
    tie_breaker: str = ""
    """With auto_tie_breaker, ``lowest``, ``highest``, or node IDs separated by spaces; otherwise empty."""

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
    """The name under which it is registered with corosync; until then, its model, such as ``net``."""
    votes: int
    """The number of its votes."""
    alive: bool
    """Whether corosync-qdevice runs on this node, and answers corosync."""
    casts_vote: bool
    """Whether this node gets its vote."""
    registered: bool = True
    """Whether corosync-qdevice has registered with corosync, as it does when it starts."""
    server: str = ""
    """The host and port of corosync-qnetd, which grants the vote; empty if none is configured."""
    server_state: str = ""
    """The state of the connection to that server, such as ``Connected`` or ``Connect failed``. Only root can read it;
    it is empty if not known.
    """
    last_poll: float | None = None
    """When corosync-qdevice last reported its vote, in seconds since 1970. Only root can read it; it is None if not
    known.
    """
    algorithm: str = ""
    """The algorithm, such as ``ffsplit`` or ``lms``; empty if not known."""
    voters: tuple[NodeId, ...] | None = None
    """The members that get the device's vote; None if not known."""


class Token(NamedTuple):
    """The token, which goes from node to node and lets each of them send in turn."""

    timeout_ms: int | None
    """The effective token timeout, after which corosync gives up the membership; computed from totem.token."""
    rotation_ms: int | None
    """The mean time between two arrivals of the token on this node."""
    losses: int | None
    """How often the token did not arrive in time, since corosync started."""
    retransmits: int | None
    """How many messages this node sent again because another one had missed them, since corosync started."""
    recent_losses: int = 0
    """The `losses` of the last 10 minutes."""
    recent_retransmits: int = 0
    """The `retransmits` of the last 10 minutes."""

    def __str__(self) -> str:
        timeout, rotation, losses, retransmits = ("?" if number is None else number for number in self[:4])
        return f"rotation {rotation} ms, timeout {timeout} ms, losses {losses}, retransmits {retransmits}"


class Configuration(NamedTuple):
    """This node's configuration file, compared with what its corosync has loaded."""

    file: str
    """The file's path."""
    loaded_version: int | None
    """totem.config_version as corosync has loaded it; 0 if the file gives none, None if corosync did not report it."""
    version: int | None
    """totem.config_version in the file as it is now; None if the file cannot be read."""
    sha256: str
    """The SHA-256 of the file as it is now, in hexadecimal; empty if the file cannot be read."""
    problem: str = ""
    """The first error in the file as it is now, with its line, as lint finds it on this host; empty if it has none."""
    newer_version: int | None = None
    """The version of the other nodes' configuration, if corosync has exited because it is newer."""
    missing: bool = False
    """Whether the file is known not to exist."""
