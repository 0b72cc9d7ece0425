"""Convert heartbeats, requests and answers between daemons to bytes and back.

Enum members have their own numbers here, so reordering an enum in `decision/` does not change the format; a change has
the number of its row in changes.py. Decoding raises a WireError that names the field unless the bytes are exactly one
message. Each protocol version has its own heartbeat format. Encryption and sockets are in other modules.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from coroctl.daemon.peers.codec import (
    FLAG,
    Absent,
    Choice,
    Codec,
    Digest,
    Number,
    Numbers,
    Record,
    Recurring,
    Rising,
    Several,
    Sparse,
    Text,
    WireError,
    decode,
    optional,
)
from coroctl.daemon.peers.vm_status_format import VmStatusFormat
from coroctl.daemon.status.replica_report import ReplicaReport
from coroctl.daemon.status.service_record import LastAnswer, Served, ServiceReport
from coroctl.decision.lease_types import (
    AdvertisedState,
    Ballot,
    Entry,
    FormerHolders,
    Heartbeat,
    Identity,
    LeaseId,
    LeaseState,
    MessageId,
    Proposal,
    Reason,
    Weights,
)
from coroctl.decision.operator_requests import Answer, ChangeKind, Edit, Request, Verdict
from coroctl.decision.release_0_1 import FormerProposal, FormerStaged, from_release_0_1, to_release_0_1
from coroctl.decision.replicas.types import NO_STATUS, DataPosition, Reading, ReplicaStatus, Replication
from coroctl.decision.vms.types import EMPTY, REPORTS_MAX, LastHeard, Position, Seen, VmStatus, Wait, WaitsFor
from coroctl.model import Attachment, Downtime, NodeId, ReplicaHealth, Stale

NODES_MAX = 1024
LISTS_MAX = 64
ALARMS_MAX = 16
NAME_MAX = 256
"""Maximum bytes of a VM's name: libvirt uses it as a file name."""
ID_MAX = 256
ACTOR_MAX = 2048
TEXT_MAX = 4096
"""Maximum bytes of an edit's text. A node's name and eight addresses need less."""
WHY_MAX = 1024
"""Maximum bytes of an answer's reason. `encode_answer` cuts a longer one."""

NODE = Number("I", 1, 2**32 - 1)
ANYBODY = Number("I", 0, 2**32 - 1)
VOTES = Number("I", 0, 2**32 - 1)
DURATION = Number("I", 0, 2**32 - 1)
"""Microseconds: at most 71 minutes. No setting allows more than an hour."""
COUNT = Number("Q", 0, 2**63 - 1)
VERSION = Number("Q", 0, 2**64 - 1)
"""A configuration's version: corosync accepts any 64-bit value."""
VALUE = Number("q", -(2**63), 2**63 - 1)
PRIO = Number("I", 0, 1_000_000)

LEASE_STATE = Choice(
    LeaseState.VOTER, LeaseState.STORING, LeaseState.CANDIDATE, LeaseState.HOLDER, LeaseState.RELEASING
)
REASON = Choice(*Reason)
_REASONS = tuple(Reason)
REASONS_SINCE_3 = frozenset(_REASONS[_REASONS.index(Reason.NO_GUARD) :])
REASONS_SINCE_4 = frozenset(_REASONS[_REASONS.index(Reason.CHECK_PENDING) : _REASONS.index(Reason.CUT_OFF)])
VERB = Choice(*ChangeKind)
VERDICT = Choice(Verdict.OK, Verdict.REFUSED, Verdict.UNKNOWN)

LEASE_ID = Numbers(LeaseId, term=COUNT, node=NODE, boot=COUNT, nonce=COUNT)
BALLOT = Numbers(Ballot, term=COUNT, incarnation=COUNT, number=COUNT)
IDENTITY = Record(Identity, version=VERSION, digest=Digest())
WEIGHTS: Rising[tuple[NodeId, int]] = Rising(Numbers(tuple, node=NODE, votes=VOTES), NODES_MAX)
SPANS: Rising[tuple[NodeId, NodeId]] = Rising(Numbers(tuple, first=NODE, last=NODE), NODES_MAX)


class Nodes:
    """Codec for node IDs in rising order. Most IDs are consecutive, so only the ends of each span are written."""

    def write(self, value: tuple[NodeId, ...]) -> bytes:
        spans: list[tuple[NodeId, NodeId]] = []
        for node in value:
            if spans and spans[-1][1] + 1 == node:
                spans[-1] = (spans[-1][0], node)
            else:
                spans.append((node, node))
        return SPANS.write(tuple(spans))

    def read(self, data: bytes, at: int) -> tuple[tuple[NodeId, ...], int]:
        spans, end = SPANS.read(data, at)
        if sum(len(range(first, last + 1)) for first, last in spans) > NODES_MAX:
            raise WireError("", f"more than {NODES_MAX} nodes")
        value = tuple(NodeId(node) for first, last in spans for node in range(first, last + 1))
        if self.write(value) != data[at:end]:
            raise WireError("", "the spans are not in canonical form")
        return value, end


NODES = Nodes()
BY_VOTES: Rising[tuple[int, tuple[NodeId, ...]]] = Rising(Record(tuple, votes=VOTES, nodes=NODES), NODES_MAX)


class Votes:
    """Codec for each node's number of votes. Most nodes have equally many, so the nodes are grouped by that number."""

    def write(self, value: Weights) -> bytes:
        WEIGHTS.write(value)  # raises WireError if a value is out of range or order
        found = sorted({votes for _, votes in value})
        return BY_VOTES.write(tuple((votes, tuple(node for node, own in value if own == votes)) for votes in found))

    def read(self, data: bytes, at: int) -> tuple[Weights, int]:
        """Return pairs of node and votes, in rising order of the nodes."""
        found, end = BY_VOTES.read(data, at)
        value = tuple(sorted((node, votes) for votes, nodes in found for node in nodes))
        if self.write(value) != data[at:end]:
            raise WireError("", "the votes are not in canonical form")
        return value, end


REPLICATION = Record(
    Replication,
    copies=NODES,
    sync=Number("I", 0, 2**32 - 1),
    master=ANYBODY,
    others=Choice(Stale.OFF, Stale.REJOINING, Stale.ON),
)


def _entry(replication: Codec[Replication | None]) -> Record[Entry]:
    return Record(
        Entry,
        ballot=BALLOT,
        identity=IDENTITY,
        votes=Votes(),
        suspended=Several(NODE, NODES_MAX),
        takeover_waits=FLAG,
        replication=replication,
    )


ENTRY = _entry(optional(REPLICATION))
ENTRY_4 = _entry(Absent(None))
FORMER = Record(FormerHolders, before=COUNT, lease_ids=Several(LEASE_ID, NODES_MAX))
MESSAGE_ID_ROWS: Rising[tuple[NodeId, int, int]] = Rising(
    Numbers(tuple, node=NODE, incarnation=COUNT, sequence=COUNT),
    NODES_MAX,
)


class MessageIds:
    """Codec for a heartbeat's `echo` or `hello`: one message ID per node."""

    def write(self, value: dict[NodeId, MessageId]) -> bytes:
        return MESSAGE_ID_ROWS.write(tuple((node, *value[node]) for node in sorted(value)))

    def read(self, data: bytes, at: int) -> tuple[dict[NodeId, MessageId], int]:
        rows, at = MESSAGE_ID_ROWS.read(data, at)
        return {node: MessageId(incarnation, sequence) for node, incarnation, sequence in rows}, at


POSITION = Numbers(Position, epoch=COUNT, seq=COUNT)
REPORT: Record[tuple[Any, ...]] = Record(
    tuple,
    name=Text(NAME_MAX),
    grant=POSITION,
    seen=Choice(Seen.RUNNING, Seen.PAUSED, Seen.OFF, Seen.FAILED, Seen.UNKNOWN, Seen.LEFT),
    given_up=FLAG,
    stayed=POSITION,
    why=Text(WHY_MAX),
)
LAST_HEARD = Record(LastHeard, node=NODE, incarnation=COUNT, watchdog_us=DURATION, stopping=FLAG)
WAIT = Record(Wait, node=NODE, waits_for=Choice(*WaitsFor), until_s=COUNT, why=Text(WHY_MAX))
AMOUNT = Number("i", -1, 2**31 - 1)
VM_STATUS: Sparse[VmStatus] = Sparse(
    VmStatusFormat(
        position=POSITION,
        head=POSITION,
        acknowledged=POSITION,
        obeys=POSITION,
        running=AMOUNT,
        paused=FLAG,
        free_mib=AMOUNT,
        reports=Several(REPORT, REPORTS_MAX),
        watchdog_us=DURATION,
        leaving=FLAG,
        last_heard=Several(LAST_HEARD, NODES_MAX),
        waits=Several(WAIT, NODES_MAX),
    ),
    EMPTY,
)
COMMON: dict[str, Codec[Any]] = {
    "lease_state": LEASE_STATE,
    "lease_id": optional(LEASE_ID),
    "lease_us": DURATION,
    "promise_us": DURATION,
    "vote": optional(LEASE_ID),
    "vote_promise_us": DURATION,
    "term": COUNT,
    "pre_vote": ANYBODY,
    "reason": optional(REASON),
    "prio": PRIO,
    "given_up": optional(LEASE_ID),
    "handed_to": ANYBODY,
}
"""The fields with which AdvertisedState begins in every protocol version."""
DATA_POSITION = optional(Numbers(DataPosition, data_term=COUNT, offset=COUNT))
REPLICA_STATUS = Record(
    ReplicaStatus,
    asks=FLAG,
    confirmed=FLAG,
    waits_for=Several(NODE, NODES_MAX),
    reading=optional(Record(Reading, term=COUNT, position=DATA_POSITION)),
    able=FLAG,
    caught_up=COUNT,
    compares=FLAG,
)


def _advertised(entry: Record[Entry], replica: Codec[ReplicaStatus]) -> Record[AdvertisedState]:
    """Return the fields of AdvertisedState since protocol version 3."""
    return Record(
        AdvertisedState,
        **COMMON,
        identity=IDENTITY,
        decided=entry,
        loaded=optional(entry),
        serving=FLAG,
        stopping=FLAG,
        staged=optional(entry),
        proposal=optional(Record(Proposal, entry=entry, source=NODE)),
        vm_status=VM_STATUS,
        former=FORMER,
        replica=replica,
    )


class CurrentFormat:
    """Codec for AdvertisedState in this release's format. If `staged` equals `decided`, a flag stands for it."""

    _codec = _advertised(ENTRY, Sparse(REPLICA_STATUS, NO_STATUS))

    def write(self, value: AdvertisedState) -> bytes:
        decided = value.staged == value.decided
        return FLAG.write(decided) + self._codec.write(value._replace(staged=None) if decided else value)

    def read(self, data: bytes, at: int) -> tuple[AdvertisedState, int]:
        decided, at = FLAG.read(data, at)
        value, at = self._codec.read(data, at)
        if value.staged is not None and (decided or value.staged == value.decided):
            raise WireError("staged", "it is written twice")
        return value._replace(staged=value.decided) if decided else value, at


class Format4(CurrentFormat):
    """Codec for AdvertisedState in protocol version 4."""

    _codec = _advertised(ENTRY_4, Sparse(REPLICA_STATUS, NO_STATUS))

    def write(self, value: AdvertisedState) -> bytes:
        if value.reason is Reason.CUT_OFF:  # It ends within a round of pings; until then, the rank must agree.
            value = value._replace(reason=Reason.NO_SYSTEMD)
        # Two entries that differ only in `replication` are the same there.
        staged = value.staged and value.staged._replace(replication=None)
        return super().write(value._replace(decided=value.decided._replace(replication=None), staged=staged))


def known_to_3(value: AdvertisedState) -> AdvertisedState:
    """Replace a reason that protocol 3 cannot decode by one that bars the same: the address, but not the lease."""
    return value._replace(reason=Reason.PROMOTION_FAILED) if value.reason in REASONS_SINCE_4 else value


class Format3(Format4):
    """Codec for AdvertisedState in protocol version 3."""

    _codec = _advertised(ENTRY_4, Absent(NO_STATUS))

    def write(self, value: AdvertisedState) -> bytes:
        return super().write(known_to_3(value))


ALARMS: Several[tuple[str, str]] = Several(Record(tuple, code=Text(NAME_MAX), detail=Text(NAME_MAX)), ALARMS_MAX)


class ForPeople(NamedTuple):
    """Information for people that precedes each heartbeat since protocol version 3. Safety never depends on it."""

    alarms: tuple[tuple[str, str], ...] = ()
    """Codes and details of what is wrong on the sender's node."""
    hears: tuple[NodeId, ...] | None = ()
    """The nodes that the sender has heard within the last second; None if the sender does not report them."""
    replica: ReplicaReport | None = None
    """Since protocol version 4. A standby measures its lag by the master's report; that can only delay a switchover."""
    shared_disk: bool | None = None
    """Since protocol version 5: whether the sender's service mounts a block device. A witness cannot see that."""
    attachments: tuple[Attachment, ...] = ()
    """Since protocol version 5. They can cause a switchover (S2)."""
    service: ServiceReport | None = None
    """Since protocol version 5."""


REPLICA_REPORT = Record(
    ReplicaReport, term=COUNT, health=Choice(*ReplicaHealth), position=DATA_POSITION, lag_bytes=optional(COUNT)
)
SERVICE_REPORT = Record(
    ServiceReport,
    answers_in=optional(COUNT),
    downtime=optional(Record(Downtime, term=COUNT, node=NODE, ms=optional(COUNT))),
    last=optional(Record(LastAnswer, term=COUNT, node=NODE, at=optional(VALUE))),
    served=Several(Numbers(Served, node=NODE, term=COUNT, wall_s=COUNT), 2),
)


ATTACHMENT = Record(
    Attachment,
    virtual_ip=Text(ID_MAX),
    address=Text(ID_MAX),
    links=Several(Number("B", 0, 255), 256),
    reaches=NODES,
    has_ping_target=FLAG,
)


def _for_people(version: int) -> Recurring[ForPeople]:
    return Recurring(
        Record(
            ForPeople,
            alarms=ALARMS,
            hears=NODES,
            replica=optional(REPLICA_REPORT) if version >= 4 else Absent(None),
            shared_disk=optional(FLAG) if version >= 5 else Absent(None),
            attachments=Several(ATTACHMENT, LISTS_MAX) if version >= 5 else Absent(()),
            service=optional(SERVICE_REPORT) if version >= 5 else Absent(None),
        )
    )


FOR_PEOPLE = {version: _for_people(version) for version in (3, 4, 5)}
"""By protocol version, as in `HEARTBEATS`."""


class FormerFormat:
    """Codec for AdvertisedState in the format of release 0.1. Remove it with `coroctl.decision.release_0_1`."""

    _codec: Record[tuple[Any, ...]] = Record(
        tuple,
        **COMMON,
        identity=IDENTITY,
        voters_digest=COUNT,
        former=Several(WEIGHTS, LISTS_MAX),
        serving=FLAG,
        stopping=FLAG,
        staged=optional(Record(FormerStaged, ballot=BALLOT, identity=optional(IDENTITY))),
        proposal=optional(
            Record(
                FormerProposal,
                ballot=BALLOT,
                base=IDENTITY,
                identity=optional(IDENTITY),
                source=NODE,
                committed=FLAG,
            )
        ),
        vm_status=VM_STATUS,
    )

    def write(self, value: AdvertisedState) -> bytes:
        if value.reason in REASONS_SINCE_3:
            value = value._replace(reason=Reason.PROMOTION_FAILED)
        *state, staged, proposal = to_release_0_1(value)
        common = value[: len(COMMON)]
        return self._codec.write((*common, *state, value.serving, value.stopping, staged, proposal, value.vm_status))

    def read(self, data: bytes, at: int) -> tuple[AdvertisedState, int]:
        row, at = self._codec.read(data, at)
        *common, identity, _digest, _votes, serving, stopping, staged, proposal, stock = row
        decided, accepted, proposed = from_release_0_1(identity, staged, proposal)
        return AdvertisedState._make(
            (*common, identity, decided, None, serving, stopping, accepted, proposed, stock, FormerHolders(), NO_STATUS)
        ), at


def _heartbeat(advertised: Codec[AdvertisedState]) -> Record[Heartbeat]:
    return Record(
        Heartbeat,
        sender=NODE,
        incarnation=COUNT,
        sequence=COUNT,
        echo=MessageIds(),
        hello=Recurring(MessageIds()),
        advertised=Recurring(advertised),
    )


HEARTBEATS = {
    2: _heartbeat(FormerFormat()),
    3: _heartbeat(Format3()),
    4: _heartbeat(Format4()),
    5: _heartbeat(CurrentFormat()),
}
"""Heartbeat formats by protocol version. A version that is missing here has the format of the version before it."""
LAST_FORMAT = max(HEARTBEATS)

ADDRESSED: Record[tuple[LeaseId, int]] = Record(tuple, lease_id=LEASE_ID, incarnation=COUNT)
SEEN = Record(Identity, version=VERSION, digest=Text(ID_MAX))
"""The configuration identity in a request. The client supplies it and may be wrong, so the digest is any text."""
EDIT = Record(
    Edit, verb=VERB, node=ANYBODY, value=VALUE, request=Text(ID_MAX), actor=Text(ACTOR_MAX), text=Text(TEXT_MAX)
)
REQUEST = Record(
    Request,
    id=Text(ID_MAX),
    edit=EDIT,
    origin=NODE,
    term=COUNT,
    identity=SEEN,
    addressed=optional(ADDRESSED),
    despite_failback=FLAG,
)
ANSWER = Record(Answer, id=Text(ID_MAX), verdict=VERDICT, why=Text(WHY_MAX))


def encode_heartbeat(heartbeat: Heartbeat, version: int = LAST_FORMAT) -> bytes:
    """Encode a heartbeat for a protocol version. Raises WireError if a value is out of range."""
    return HEARTBEATS[min(version, LAST_FORMAT)].write(heartbeat)


def decode_heartbeat(data: bytes, version: int = LAST_FORMAT) -> Heartbeat:
    """Decode a heartbeat of a protocol version. Raises WireError if the bytes are not exactly one heartbeat."""
    return decode(HEARTBEATS[min(version, LAST_FORMAT)], data)


def encode_answer(answer: Answer) -> bytes:
    """Encode an answer, with its reason cut after WHY_MAX bytes. Raises WireError if a value is out of range."""
    why = answer.why.encode("utf-8", "backslashreplace")[:WHY_MAX].decode("utf-8", "ignore")
    return ANSWER.write(answer._replace(why=why))
