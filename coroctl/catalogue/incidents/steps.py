"""The steps of incidents. A code is a kind of fact, and `{who}` is the node that it is about.

A critical step makes its incident critical. Advice applies while the step has not been undone.
"""

from __future__ import annotations

from typing import Final

from coroctl.catalogue.row import Row, Severity

CRITICAL, WARNING, OK, INFO = Severity.CRITICAL, Severity.WARNING, Severity.OK, Severity.INFO
_STATUS: Final = "[ ({code}, status {status})]"
_DOWNTIME: Final = "[, after {duration} of downtime]"
_CONFIRM: Final = "make sure that {node} is powered off, and only then confirm that to the cluster"

_ROWS: Final = (
    # membership
    Row("unreachable", WARNING, "{who} no longer answers {observer}"),
    Row("left", WARNING, "{who} leaves the membership"),
    Row("cut-off", WARNING, "{who} keeps running, but loses {others:names}"),
    Row("split", WARNING, "the cluster splits: {sides}"),
    Row("back", OK, "{who} rejoins the cluster"),
    Row("removed", INFO, "{who} is removed from the cluster"),
    Row("still-offline", WARNING, "{who} is still offline"),
    Row("still-apart", WARNING, "{who} is still cut off"),
    Row("no-quorum", CRITICAL, "quorum is lost", "bring enough nodes back for quorum"),
    Row("quorum-back", OK, "quorum is back after {duration}"),
    # network
    Row("link-down", WARNING, "{who}: link {link} from {observer} is down"),
    Row("link-up", OK, "{who}: link {link} from {observer} is up again"),
    Row("interface-down", WARNING, "{who}: interface[ {interface}] goes down"),
    Row("token-lost", WARNING, "the token is late"),
    Row("retransmits", WARNING, "messages are retransmitted"),
    Row("wrong-key", WARNING, "{who} cannot decrypt packets[ from {address}]"),
    Row("qnetd-lost", WARNING, "{who} cannot reach qnetd[: {reason}]"),
    Row("qnetd-refused", WARNING, "{who} is refused by qnetd"),
    Row("qdevice-lost", WARNING, "{who}: corosync-qdevice does not respond"),
    # corosync
    Row("corosync-started", INFO, "{who}: corosync starts"),
    Row("corosync-stopping", INFO, "{who}: corosync is asked to stop"),
    Row("corosync-died", WARNING, f"{{who}}: corosync ends{_STATUS}"),
    Row("corosync-gone", WARNING, "{who}: corosync is gone"),
    Row("paused", WARNING, "{who}: corosync runs again[ after a stall of {seconds:seconds}]"),
    Row("config-older", WARNING, "{who}: corosync exits: config_version {mine} is older than {theirs}"),
    Row("config-invalid", WARNING, "{who}: corosync rejects its configuration[: {reason}]"),
    Row("reload-failed", WARNING, "{who} cannot reload corosync.conf[: {reason}]"),
    Row("config-differs", WARNING, "{who}: corosync.conf differs from the cluster's"),
    Row("config-loaded", OK, "{who} loads the cluster's corosync.conf"),
    Row("ring-not-stored", WARNING, "{who} cannot store the ring ID[: {reason}]"),
    # the host
    Row("shutdown-asked", INFO, "{who}: a shutdown is requested[ by {user}][ through {process}]"),
    Row("power-key", INFO, "{who}: the power button is pressed"),
    Row("guest-shutdown", INFO, "{who}: its hypervisor asks it to shut down"),
    Row("ups-shutdown", WARNING, "{who}: its UPS asks it to shut down"),
    Row("shutting-down", INFO, "{who} shuts down"),
    Row("booted", INFO, "{who} boots"),
    Row("ran-on", INFO, "{who} is still running"),
    Row("log-ends", WARNING, "{who}: its log ends"),
    Row("overheated", WARNING, "{who} reaches a critical temperature"),
    Row("kernel-panic", WARNING, "{who}: kernel panic[: {reason}]"),
    Row("lockup", WARNING, "{who}: the kernel reports a lockup"),
    Row("sysrq", WARNING, "{who}: SysRq is triggered"),
    Row("out-of-memory", WARNING, "{who}: {process} is killed for lack of memory"),
    Row("disk-full", WARNING, "{who}: no space left on a disk"),
    Row("disk-failed", WARNING, "{who}: disk error[ on {device}]"),
    Row("clock-stepped", WARNING, "{who}: the clock is stepped[ by {step} s]"),
    Row("watchdog", WARNING, "{who}: its watchdog expires"),
    Row("watchdog-late", WARNING, "{who}: its watchdog is about to expire"),
    Row("sbd-disk-failed", WARNING, "{who}: sbd cannot read its disk"),
    Row("watchdog-unfed", WARNING, "{who} stops feeding its watchdog[: {why}]"),
    Row("unit-died", WARNING, f"{{who}}: [{{unit}}][{{daemon}}] ends{_STATUS}"),
    # corolistener
    Row("new-node", INFO, "{who}: corolistener starts for the first time"),
    Row("daemon-stopping", INFO, "{who}: corolistener is stopped"),
    Row("daemon-died", WARNING, f"{{who}}: corolistener ends{_STATUS}"),
    Row("daemon-started", OK, "{who}: corolistener starts"),
    Row("stalled", WARNING, "{who}: corolistener runs again[ after a stall of {seconds:seconds}]"),
    Row("last-heard", WARNING, "{who} is last heard as master"),
    Row("lease-lost", WARNING, "{who} loses the lease[: {reason}]"),
    Row("hand-over", INFO, "{who} hands over the master role"),
    Row("first-master", OK, "{who} becomes master"),
    Row("took-over", OK, f"{{who}} takes over from {{former}}{_DOWNTIME}"),
    Row("master-again", OK, f"{{who}} is master again{_DOWNTIME}"),
    Row("no-master", CRITICAL, "no reachable node is master", "`coroctl status` shows why no node is master"),
    Row("failover-waits", WARNING, "{who}: {text}"),
    Row("service-failed", WARNING, "{who}: the service fails[: {detail}]"),
    Row("service-back", OK, "{who}: the service runs again"),
    Row("promotion-failed", WARNING, "{who}: its promotion fails[: {detail}]"),
    Row("check-failed", WARNING, "{who}: node_check fails[: {why}]"),
    Row("check-passed", OK, "{who}: node_check passes again"),
    Row("uplink-down", WARNING, "{who}: the virtual IP's interface[ {device}] is down"),
    Row("ping-failed", WARNING, "{who}: ping_target is unreachable"),
    Row("eligible", OK, "{who} can be master again"),
    Row("address-unreachable", WARNING, "{who} cannot reach the virtual IP[: {why}]"),
    Row("address-conflict", WARNING, "{who} finds the virtual IP on {mac}"),
    Row("cannot-write", WARNING, "{who}: corolistener cannot write[: {why}][: {detail}]"),
    Row("state-damaged", WARNING, "{who} finds its files lost or damaged"),
    Row("alarm", WARNING, "{who}: {text}[: {detail}]"),
    # fencing, VMs and resources
    Row("fence-asked", INFO, "{who} is to be fenced[: {reason}]"),
    Row("fenced-alive", WARNING, "{who} learns that it was fenced"),
    Row("fenced", INFO, "{who} is fenced"),
    Row(
        "fence-failed", CRITICAL, "{who} cannot be fenced[: {text}][: {reason}]", f"fix the fence device, or {_CONFIRM}"
    ),
    Row("confirmed-dead", INFO, "{who} is confirmed dead by an operator"),
    Row("stranded", CRITICAL, "{who}: its VMs cannot be recovered[: waiting for {why}]", _CONFIRM),
    Row("vm-failed", WARNING, "{who}: libvirt fails for {machine}[: {text}]"),
    Row("vm-started", OK, "{who} starts {machine}"),
    Row("vm-restarted", OK, "{who} restarts {names:names}"),
    Row("resource-failed", WARNING, "{who}: [{action} of ][{resource}][{failed}] fails[: {result}]"),
    Row("resource-started", OK, "{who} starts {resource}"),
    Row("resource-restarted", OK, "{who} starts {names:names}"),
    # operators
    Row("promoted", INFO, "{who} is promoted[ by {by}]"),
    Row("priority", INFO, "{who} gets priority {value}[ from {by}]"),
    Row("suspended", INFO, "{who} is suspended[ by {by}]"),
    Row("standby", INFO, "{who} goes into standby"),
    Row("resumed", OK, "{who} is back in service"),
)
STEPS: Final = {row.code: row for row in _ROWS}
