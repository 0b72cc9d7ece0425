"""Define the values that every part shares: node ids, states, roles, and the immutable snapshot of a cluster.

Import them from here, and list a new one in `__all__`.

This package imports only words.py of coroctl. Its values are named tuples, not dataclasses: ``coroctl -l`` pays for
every import. Dataclasses cost it 16 ms, and annotations as strings 4 ms, since NamedTuple compiles each of them.

Each field is a key of ``status --json`` (typed_json.py explains `Annotated`). A new one needs a default, because
earlier releases do not send it.
"""

from coroctl.model.corosync import Configuration, Pause, Qdevice, Quorum, Token
from coroctl.model.managers import (
    Ban,
    Factor,
    Fitness,
    Guest,
    LastChange,
    Loss,
    ManagedNode,
    ManagedResource,
    Manager,
    OtherNode,
    StorageFault,
    Subsystem,
)
from coroctl.model.mastership import Downtime, FailoverSettings, Lease, Mastership, Transition, VirtualIp
from coroctl.model.nodes import (
    FROM_COROSYNC,
    PASSING_REASONS,
    Attachment,
    Cause,
    Link,
    LinkPeers,
    Load,
    Maintenance,
    Node,
    NodeId,
    NodeStatus,
    Reachability,
    Replica,
    ReplicaHealth,
    Role,
    Stage,
    Stale,
    Trouble,
    label,
    rank,
    unnamed,
)
from coroctl.model.snapshot import FROM_SNAPSHOT, Availability, MissingData, Snapshot, Source, View, named
from coroctl.model.vms import Failure, Paused, Stranded, VmNotice, VmSummary, Wait

__all__ = [
    "FROM_COROSYNC",
    "FROM_SNAPSHOT",
    "PASSING_REASONS",
    "Attachment",
    "Availability",
    "Ban",
    "Cause",
    "Configuration",
    "Downtime",
    "Factor",
    "FailoverSettings",
    "Failure",
    "Fitness",
    "Guest",
    "LastChange",
    "Lease",
    "Link",
    "LinkPeers",
    "Load",
    "Loss",
    "Maintenance",
    "ManagedNode",
    "ManagedResource",
    "Manager",
    "Mastership",
    "MissingData",
    "Node",
    "NodeId",
    "NodeStatus",
    "OtherNode",
    "Pause",
    "Paused",
    "Qdevice",
    "Quorum",
    "Reachability",
    "Replica",
    "ReplicaHealth",
    "Role",
    "Snapshot",
    "Source",
    "Stage",
    "Stale",
    "StorageFault",
    "Stranded",
    "Subsystem",
    "Token",
    "Transition",
    "Trouble",
    "View",
    "VirtualIp",
    "VmNotice",
    "VmSummary",
    "Wait",
    "label",
    "named",
    "rank",
    "unnamed",
]
