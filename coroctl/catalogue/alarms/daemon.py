"""Alarms and warnings that corolistener raises itself, on the node that has the problem.

The part of a key after its dot is the code on the wire, in the sockets and in hooks: ``STATE_LOST``, ``state-lost``.
A row has one field at most, {detail} or {nodes}, since nodes of earlier releases expect one string.
Its `takeover` says what the alarm means for a failover to that node; analysis/takeover.py reads it.
"""

from coroctl.catalogue.alarms import database
from coroctl.catalogue.alarms.row import (
    ANY_NODE,
    BARRED,
    BEHIND,
    CRITICAL,
    DEGRADED,
    DOUBTFUL,
    GUESSED,
    HAS_FAILED,
    IMPAIRED,
    LAST_SPARE,
    MINOR,
    OUTAGE,
    PARTIAL,
    UNAFFECTED,
    WOULD_FAIL,
)
from coroctl.catalogue.alarms.row import AlarmRow as Row
from coroctl.catalogue.alarms.row import daemon_row as row

NOT_ENDED = "check whether systemd or a process hangs; if it persists, reset the node, and another one takes over"
STILL_MOUNTED = "end the processes that still use the file system (fuser -vm MOUNTPOINT)"
UNREACHABLE = (
    "check the master's firewall and routes, or promote a node that you have repaired;"
    " if the nodes are not meant to reach it: coroctl conf set service_probe off"
)
MISSING_DATA = (
    "bring those nodes back, fix replica_position there, or let the one with the newest data be master;"
    " if a node's data is gone for good: coroctl accept-data-loss NODE"
)
_STAYS = "the alarm ends when the node serves again"
_CLEAR = (
    "fix the cause (see the journal of the service); then clear the alarm with coroctl drill {node:node word};"
    " until it is drilled, promoted or rebooted, the node is the last resort"
)
_SWITCH_OVER = "coroctl promote NODE; with failback: on, add --force failback, and switch back in the same way"
_DISK = "check whether the file system of /var/lib/corolistener is full, read-only or damaged"
_CONFIRM = "if that node is certainly powered off: coroctl confirm-dead NODE"

# fmt: off
ROWS = (
    row("manager.gate-closed", OUTAGE, "the dead-man switch blocks the virtual IP, because nftables does not renew it",
        "find what keeps nftables busy, such as the loading of a large blocklist; see coroctl help limits",
        explains="manager.unreachable manager.unreachable/own manager.unreachable/some", takeover=UNAFFECTED),
    row("manager.restarting", OUTAGE, "the service does not answer during a restart[: {detail}]",
        "wait: corolistener steps in after service_stop_s or service_start_s; for longer work, use coroctl pause",
        explains="manager.unreachable manager.unreachable/own manager.unreachable/some", takeover=UNAFFECTED),
    row("corolistener.older-state", CRITICAL,
        "other nodes know a newer incarnation of {viewer}: its state file is outdated, or its nodeid is in use twice",
        "after a reinstallation or a reused nodeid, this ends when all nodes are online and one is master;"
        " otherwise look for a restored disk image, or a second host with its nodeid", takeover=DOUBTFUL),
    row("corolistener.twins", CRITICAL, "two hosts use the same nodeid[: {nodes:nodes}]",
        "stop one of them, and give it another nodeid", takeover=DOUBTFUL),
    row("corolistener.state-lost", CRITICAL, "the state file is missing or damaged",
        "start corolistener on all nodes; with a database, this one must also reach a master; check its disk",
        takeover=DOUBTFUL),
    row("corolistener.conflict", CRITICAL,
        "corosync.conf differs from the cluster's, but has the same version[: {detail}]",
        "coroctl conf adopt takes the cluster's file; to keep this one, raise its version and load it on most nodes",
        explains="configuration/corolistener configuration.differs", command="conf adopt", takeover=GUESSED),
    row("corolistener.minority", CRITICAL, "corosync.conf was edited by hand, and is not the cluster's[: {detail}]",
        "load it on most nodes, or take the cluster's file with coroctl conf adopt",
        explains="configuration/corolistener configuration.differs", command="conf adopt", takeover=GUESSED),
    row("corolistener.mad-term", CRITICAL, "a node with an impossibly high term is ignored[: {nodes:nodes}]",
        "on the ignored node, stop corolistener, remove its state from /var/lib/corolistener, and start it again",
        takeover=UNAFFECTED),
    row("corolistener.store", CRITICAL, "the state file cannot be written[: {detail}]", _DISK, takeover=BARRED),
    row("corolistener.address-gone", CRITICAL, "another program removed the virtual IP[ {detail}]",
        "it was added again; find what removed it, such as another cluster manager or a network service",
        takeover=UNAFFECTED),
    row("corolistener.gate-gone", CRITICAL,
        "another program removed the nftables table of the dead-man switch[, and it cannot be restored: {detail}]",
        "check nft list tables, and what manages the firewall; corolistener keeps trying to restore the table",
        takeover=DOUBTFUL),
    row("corolistener.promotion", CRITICAL, "a promotion failed[: {detail}]",
        f"check journalctl -u corolistener and the journal of the service's unit; {_STAYS}", takeover=HAS_FAILED),
    row("corolistener.takeover", CRITICAL, "the failover waits until a former master has stopped[: {nodes:nodes}]",
        _CONFIRM, takeover=UNAFFECTED),
    row("corolistener.positions", CRITICAL, "the failover waits for data[ from {nodes:nodes}]", MISSING_DATA,
        command="accept-data-loss", takeover=UNAFFECTED),
    row("corolistener.no-comparison", CRITICAL,
        "a release before 0.2.0.dev1 ignores replica_position, and can lose commits as master[: {nodes:nodes}]",
        "upgrade coroctl on the named nodes, as coroctl help releases describes; only 0.2.0.dev1 raises this alarm",
        takeover=UNAFFECTED),
    row("corolistener.old-release", CRITICAL, "a peer's release is too old to take part[: {nodes:nodes}]",
        "upgrade coroctl on the named nodes; see coroctl help releases", takeover=UNAFFECTED),
    row("corolistener.service", CRITICAL, "the service has stopped or does not respond[: {detail}]",
        f"check the failed unit's journal, and run the service_check by hand if there is one; {_STAYS}",
        takeover=HAS_FAILED),
    row("corolistener.not-ended", CRITICAL, "the service was killed, but its stop is not confirmed[: {detail}]",
        NOT_ENDED, takeover=BARRED),
    row("corolistener.not-staged", DEGRADED, "a node did not store the new configuration[: {nodes:nodes}]",
        "coroctl events on the named node shows why: fix its disk or its corolistener,"
        " or discard an edit of its corosync.conf with coroctl conf adopt", command="conf adopt", takeover=UNAFFECTED),
    row("corolistener.not-accepted", CRITICAL,
        "no majority stores the lease holder's decision, which can block a failover[; missing: {nodes:nodes}]",
        "start the missing nodes[ ({nodes:nodes})], or check their disks;"
        " if corosync.conf was edited there, run coroctl conf adopt",
        command="conf adopt", takeover=UNAFFECTED),
    row("corolistener", CRITICAL, "{detail}", "check journalctl -u corolistener",
        takeover=DOUBTFUL),  # from a later release

    row("manager.address-conflict", IMPAIRED, "address conflict[: {detail}]",
        "find the host with that MAC address, and remove the virtual IP from it", takeover=UNAFFECTED),
    row("manager.unserved-address", IMPAIRED, "the service does not answer at one virtual IP[: {detail}]",
        "check the master's firewall, and where the service listens (ss -tln); 0.0.0.0 does not include IPv6",
        takeover=UNAFFECTED),
    row("corolistener.unreachable", IMPAIRED, "the master cannot be reached from {viewer}[: {detail}]", UNREACHABLE,
        command="conf set service_probe", takeover=UNAFFECTED),
    row("failover.vote-disk", LAST_SPARE, "cannot store a vote[: {detail}]",
        "check whether that file system is frozen or overloaded, and the path to its disk (journalctl -k)",
        explains="failover.unchecked", takeover=WOULD_FAIL),
    row("failover.bad-unit", LAST_SPARE, "the service cannot run here[: {detail}]",
        "install or fix the unit, then systemctl daemon-reload; coroctl conf lint checks it", takeover=WOULD_FAIL),
    row("failover.cut-off", IMPAIRED, "cut off from the service network[ on {detail}]",
        "the other hosts reach each other there; check this one's cable, switch port and VLAN, and that it may ping",
        explains="failover.unwatched-network", takeover=BARRED),
    row("failover.was-unreachable", LAST_SPARE, "was unreachable as master, and is now the last resort",
        "fix its firewall or routes, then run coroctl drill {node:node word}, or promote it if the service is down;"
        " a reboot also ends this", command="drill", takeover=HAS_FAILED),
    row("failover.has-failed", DEGRADED, "failed as master, and is now the last resort", _CLEAR, command="drill",
        takeover=HAS_FAILED),
    row("failover.not-ready", LAST_SPARE, "not ready for a failover[: {detail}]",
        "fix the reported problem, and the warning clears within seconds; see coroctl help readiness",
        takeover=WOULD_FAIL),
    row("failover.unchecked", LAST_SPARE, "readiness for a failover is unknown[: {detail}]",
        "check whether systemctl and df respond; see coroctl help readiness", takeover=WOULD_FAIL),
    row("failover.no-hypervisor", LAST_SPARE, "VMs cannot be recovered here[: {detail}]",
        "start libvirtd or virtqemud, and check its journal", takeover=PARTIAL),
    row("failover.fence-device", LAST_SPARE, "a fence device fails its test[: {detail}]",
        "fix the device or its section in fence_conf, then coroctl fence test", explains="failover.cannot-fence",
        takeover=UNAFFECTED),
    row("failover.cannot-fence", LAST_SPARE, "fencing would fail[ for {nodes:nodes}]", "coroctl fence test shows why",
        takeover=UNAFFECTED),
    row("failover.drill-failed", LAST_SPARE, "the last drill failed[: {detail}]",
        "fix that, and repeat the drill as before, with any --test from the same client;"
        " the alarm ends when the node passes", takeover=HAS_FAILED),
    row("failover.still-mounted", LAST_SPARE, "the service's disk is not released[: {detail}]", STILL_MOUNTED,
        takeover=WOULD_FAIL),
    row("failover.replica-not-following", LAST_SPARE, "the replica does not follow the master[: {detail}]",
        "check the journal of the standby service there; with PostgreSQL, also run coroctl postgresql status",
        takeover=BEHIND),
    row("failover.replica-no-copy", LAST_SPARE, "the node has no usable copy of the data[: {detail}]",
        "the alarm ends when the rewind or copy is done; if none is running, check the journal of the standby service",
        takeover=BEHIND),
    row("failover.replica-position", LAST_SPARE, "the position of the replica is unknown[: {detail}]",
        "fix the replica_position program or the database on that node; corolistener keeps trying", takeover=BEHIND),
    row("failover.replica-environment", LAST_SPARE, "replication.env cannot be written[: {detail}]",
        "check whether /run is full; without that file the node can neither serve nor follow a new master",
        takeover=WOULD_FAIL),
    *database.ROWS,
    row("guard.unguarded", LAST_SPARE, "the service can outlive its lease[: {detail}]",
        "change that on every node; until then the service can run on two nodes at once", takeover=UNAFFECTED),
    row("guard.starts-at-boot", LAST_SPARE, "the service can start without a lease[: {detail}]",
        "change that before the node's next boot, then systemctl daemon-reload", takeover=UNAFFECTED),
    row("guard.no-guard", DEGRADED,
        "the guard is not running: the service cannot be started, and a running one could outlive its lease",
        "systemctl start corolistener-guard, and check in its journal why it stopped", takeover=BARRED),
    row("dead-man.no-dead-man", DEGRADED,
        "nftables is not usable: if corolistener freezes, only the address's lifetime removes the virtual IP",
        "install the kernel module nf_tables and the package libnftables1, then restart corolistener",
        takeover=UNAFFECTED),
    row("corolistener.no-systemd", DEGRADED,
        "systemd is not responding: the service can be neither started nor stopped",
        "check PID 1 with top; if it is busy, find what floods /run/systemd/notify; if it hangs, reset the node",
        takeover=BARRED),
    row("corolistener.service-check", DEGRADED, "service_check cannot be run[: {detail}]",
        "fix that (the program must be writable by root only); until then only the units and ports are monitored",
        takeover=UNAFFECTED),
    row("corolistener.left-behind", DEGRADED, "a background process of a check was killed[: {detail}]",
        "give it a systemd unit, and list that in service or use systemctl start;"
        " the alarm ends when you edit or touch the named program", takeover=UNAFFECTED),
    row("corolistener.promotion/standby", DEGRADED, "its last promotion failed[: {detail}]",
        _CLEAR, explains="failover.has-failed corolistener.service/standby", command="drill", takeover=HAS_FAILED),
    row("corolistener.service/standby", DEGRADED, "the service failed when it last ran there[: {detail}]",
        _CLEAR, explains="failover.has-failed", command="drill", takeover=HAS_FAILED),
    row("failover.node-check", DEGRADED, "node_check fails[: {detail}]",
        "fix what the check tests on that node; until it passes, the node cannot become master", takeover=BARRED),
    row("failover.unusable-check", DEGRADED, "node_check cannot be run[: {detail}]",
        "install the program, writable by root only; until then the node cannot become master", takeover=BARRED),
    row("failover.replica-disk", DEGRADED, "cannot store changes[: {detail}]",
        "repair that; until then configuration changes are refused, and any VMs are recovered and moved only while"
        " nodes with a majority of the votes can store their inventory",
        takeover=DOUBTFUL),
    row("failover.unwatched-network", DEGRADED, "no failover would follow if the network fails[ on {detail}]",
        "name the clients' gateway (coroctl conf set ping_target ADDRESS), which applies from the next switchover;"
        " three hosts, not counting a witness, need only ping each other there; see coroctl help services",
        command="conf set ping_target", takeover=UNAFFECTED),
    row("failover.differs", DEGRADED, "differs from the master[: {detail}]",
        "make it match the master, or clients may fail after a failover; coroctl events describes each difference;"
        " see coroctl help readiness", takeover=DOUBTFUL),
    row("failover.uncompared", DEGRADED, "cannot be compared with the other hosts[: {detail}]",
        "check that ip route responds there and on the master, and that the hooks and the service's files can be read;"
        " see coroctl help readiness", takeover=UNAFFECTED),
    row("failover.standby-service", DEGRADED, "the standby service is not running[: {detail}]",
        "check the unit's journal; corolistener keeps restarting it", takeover=DOUBTFUL),
    row("corolistener.fence-agent", DEGRADED, "fencing is not usable[: {detail}]",
        "fix the file that fence_conf names, then coroctl fence test", takeover=PARTIAL),
    row("corolistener.watchdog", DEGRADED, "self-fencing does not work[: {detail}]",
        "free the device or set another watchdog_device, then restart corolistener", takeover=UNAFFECTED),
    row("corolistener.no-tcp", DEGRADED, "cannot connect by TCP[ to {detail}]",
        "open that port in the firewall of the node that does not answer, for source ports 512 to 1023"
        " (coroctl help requirements); until then, switchovers and other changes can fail",
        explains="failover.uncompared", takeover=DOUBTFUL),
    row("corolistener.edit-overwritten", MINOR, "an edit was overwritten[, and is kept in {detail}]",
        "if you want the edit, pass that file to coroctl conf apply; remove it to clear this warning",
        command="conf apply", takeover=UNAFFECTED),
    row("corolistener.network", DEGRADED, "network problem[: {detail}]",
        "check the link's address, the names in corosync.conf, and which process has the port (ss -tuap)",
        takeover=UNAFFECTED),
    row("corolistener.unknown-node", DEGRADED, "a host that is not in the nodelist sends heartbeats",
        "coroctl events has its address; if it is a removed node, stop and disable corosync and corolistener on it",
        takeover=UNAFFECTED),
    row("configuration.manager-conf", MINOR, "a setting in manager_conf cannot be read[: {detail}]",
        "correct that file; until then, cloud_mask and cloud_ip_dev apply in place of what is ignored",
        takeover=UNAFFECTED),
    row("configuration.former-service", MINOR, "the new service is not in use yet, so probes are paused[: {detail}]",
        f"switch over to put the new service into use: {_SWITCH_OVER}", command="promote", takeover=UNAFFECTED),
    row("configuration.former-addresses", MINOR,
        "the new virtual IPs are not in use yet, so probes are paused[: the master has {detail}]",
        f"switch over to put them into use: {_SWITCH_OVER}", command="promote", takeover=UNAFFECTED),
)

VM_ROWS = (
    Row("machines.store", DEGRADED, "the VM inventory cannot be written", _DISK),
    Row("machines.behind", DEGRADED, "a replica of the VM inventory is not keeping up[: {nodes:nodes}]",
        "check that node's corolistener and disk: coroctl inventory status", on=ANY_NODE),
    Row("machines.unopened", CRITICAL, "the VM inventory cannot be opened",
        "bring the nodes with replication: on back online; coroctl inventory status lists them", on=ANY_NODE),
    Row("machines.command", CRITICAL, "a libvirt command failed[: {detail}]",
        "coroctl events shows the command and the error; compare with virsh list --all on that node"),
    Row("machines.not-placed", CRITICAL, "no node could start a VM[: {detail}]",
        "coroctl vms shows why, and when it is retried; to repair its definition, run coroctl vm stop NAME, edit it"
        " with virsh, and run coroctl vm start NAME", on=ANY_NODE),
    Row("machines.not-stored", DEGRADED, "the inventory lacks the changed definition of a VM[: {detail}]",
        "upgrade corolistener on the master, or store it now with coroctl vm adopt NAME NODE"),
    Row("machines.set-aside", DEGRADED, "a VM inventory with another cluster name or key was set aside[: {detail}]",
        "its VMs are not protected; if they are this cluster's, adopt them again; otherwise remove that folder"),
    Row("machines.not-recovered", CRITICAL, "the VMs of an offline node are not recovered yet[: {nodes:nodes}]",
        "coroctl status shows what the recovery waits for", on=ANY_NODE),
    Row("machines.fencing", CRITICAL, "a node could not be fenced[: {nodes:nodes}]",
        f"check the agent with coroctl fence test; {_CONFIRM}", on=ANY_NODE),
    Row("machines.not-fenced", CRITICAL, "a node is still running after it was fenced[: {nodes:nodes}]",
        "its fence agent switches another host, or reports a wrong state: check the file that fence_conf names"),
)
# fmt: on
