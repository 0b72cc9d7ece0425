"""The causes of incidents. A cause with the severity INFO is a planned change.

`{nodes}` are the nodes that have the fault, and `{node}` in advice is the first of them. The other fields are those of
the lines that show the cause.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from coroctl.catalogue.row import Severity

CRITICAL, WARNING, PLANNED = Severity.CRITICAL, Severity.WARNING, Severity.INFO


class Cause(NamedTuple):
    code: str
    severity: Severity
    title: str
    because: str
    """Follows "The cause is known:", or the same for another certainty."""
    advice: str = ""
    short: str = ""
    """Replaces the title in a line that goes on with the effects."""
    likely: str = ""
    """Replaces the title if the cause is only likely."""


N: Final = "{nodes:names}"
WAS: Final = "{nodes:names} {nodes:verb was/were}"
_LAST_BOOT: Final = "the end of that boot's journal on {node} (`journalctl --list-boots`, `journalctl -e -b N`)"
_PATH: Final = "check the cable, switch port and firewall of {node}, and `corosync-cfgtool -s`"
_LOAD: Final = (
    "check the load and swapping of {node}; if it is a VM, also snapshots, backups and migrations on its host"
)
_STATUS: Final = "[ ({code}, status {status})]"

# fmt: off
_NODES: Final = (
    Cause("down/crashed", WARNING, f"{N} lost power, crashed or got reset",
          f"the log ends on {N} without a shutdown. A power cut, a crash, a hang and a reset all look like this",
          f"read {_LAST_BOOT}, and the event log of its BMC or hypervisor", f"{N} failed",
          f"{N} probably lost power, crashed or hung"),
    Cause("down/restarted", WARNING, f"{N} or its corosync crashed",
          f"corosync on {N} started again without having stopped, so corosync or the whole host went down",
          "check `uptime` and `journalctl -u corosync` on {node}", f"{N} failed"),
    Cause("down/silent", WARNING, f"{N} stopped responding",
          f"{N} left the cluster without notice. It may have lost power, crashed, hung or been cut off from the "
          "network[, or the network of {witness} may have failed]; only its own log can tell",
          "look at the console of {node}, and run `coroctl why` again when its log is available", f"{N} failed"),
    Cause("down/booted", WARNING, f"{N} stopped responding, and booted again",
          f"the log of {N} begins only with the boot after the failure",
          f"read {_LAST_BOOT}; the journal has earlier boots only if /var/log/journal exists", f"{N} failed"),
    Cause("down/together", WARNING, f"{N} stopped responding together",
          f"{N} left at the same moment, as in a network partition or a shared power cut; only their logs can tell",
          "check the network and power that these nodes share", f"{N} failed"),
    Cause("down/maintenance", PLANNED, f"{N} went offline during maintenance",
          f"{WAS} in maintenance, and went offline without a clean shutdown in the logs, as when switched off"),
    Cause("kernel-panic", WARNING, f"the kernel of {N} panicked", f"the kernel of {N} logged a panic[: {{reason}}]",
          "read the crash dump or /sys/fs/pstore on {node}"),
    Cause("lockup", WARNING, f"the kernel of {N} probably hung",
          f"{N} logged a lockup, an oops or a blocked task shortly before it failed",
          f"read {_LAST_BOOT}"),
    Cause("sysrq", WARNING, f"{WAS} reset through SysRq",
          f"a program or a user on {N} triggered SysRq before its log ends", f"read {_LAST_BOOT}"),
    Cause("overheated", WARNING, f"{N} overheated", f"{N} shut down at a critical temperature",
          "check the cooling of {node}"),
    Cause("ups", WARNING, f"{WAS} shut down by its UPS", f"the UPS software shut {N} down", "check the power supply"),
    Cause("disk-failed/node", WARNING, f"{N} failed after disk errors",
          f"{N} logged disk errors shortly before it went down", "check the disks of {node} with smartctl"),
    Cause("fenced", WARNING, f"{WAS} fenced",
          f"the cluster decided to fence {N} while it was still a member[: {{reason}}]",
          "read Pacemaker's log on the DC from just before the fencing"),
    Cause("fenced/by-hand", WARNING, f"{WAS} fenced on request",
          f"a user or a program asked for {N} to be fenced, through stonith_admin or pcs",
          "check `stonith_admin --history '*'`"),
    Cause("fenced/sbd", WARNING, f"{WAS} fenced through sbd",
          f"sbd on {N} found a fencing request on its disk[, written by {{node}}]",
          "read Pacemaker's log on the other nodes, which shows why"),
    Cause("fenced/alive", WARNING, f"{WAS} fenced, but not reset",
          f"{N} was reported as fenced while it was running, and Pacemaker then stops. This follows storage "
          "fencing, or a result that arrives after the reboot",
          "check `stonith_admin --history '*'`, and reboot {node}"),
    Cause("fenced/late", WARNING, f"{WAS} fenced after it had rejoined",
          f"{N} rejoined while the fencing for its previous failure was still under way",
          "see the incident before this one; if such failures are brief, raise the token timeout"),
    Cause("fenced/unseen", WARNING, f"the cluster decided to fence {N}",
          f"the logs lack corosync's lines, which would show whether {N} had left the cluster",
          "run `coroctl why` with the whole journals of {node} and another node"),
    Cause("fenced/resource", WARNING, f"{WAS} fenced because {{resource}} failed to stop",
          f"{{resource}} failed to stop on {N}[ ({{result}})], and Pacemaker then has to fence the node",
          "find out why {resource} could not stop, and check its stop timeout"),
    Cause("watchdog", WARNING, f"{WAS} reset by its watchdog",
          f"the watchdog of {N} was no longer fed, or the cluster software reset the node itself",
          f"read {_LAST_BOOT}: the minute before the reset shows what hung",
          likely=f"{WAS} probably reset by its watchdog"),
    Cause("watchdog/no-quorum", WARNING, f"{WAS} reset by its watchdog after losing quorum",
          f"{N} had no quorum, and so let its watchdog expire, as it should", "find out why {node} lost quorum",
          likely=f"{WAS} probably reset by its watchdog after losing quorum"),
    Cause("watchdog/late", WARNING, f"the watchdog of {N} was about to expire",
          f"sbd or the HA manager on {N} had stopped feeding the watchdog, which resets the node unless that resumes",
          "check `uptime` on {node}, and its journal of the minute before"),
    Cause("watchdog/clock", WARNING, f"{WAS} reset by its watchdog after a clock step",
          f"the clock of {N} was stepped[ by {{step}} s], and its watchdog expired right afterwards",
          "make chrony or ntpd on {node} step the clock only at boot"),
    Cause("paused", WARNING, f"corosync on {N} stalled for {{seconds:seconds}}",
          f"corosync on {N} got no CPU time for {{seconds:seconds}}: the process or the host was paused or overloaded",
          _LOAD),
    Cause("paused/node", WARNING, f"{N} stalled for {{seconds:seconds}}",
          f"neither corosync nor corolistener ran on {N} for {{seconds:seconds}}: the host was paused or overloaded",
          _LOAD),
)
_COROSYNC: Final = (
    Cause("corosync-died", WARNING, f"corosync on {N} crashed or was killed",
          f"corosync on {N} ended abnormally{_STATUS}", "check `journalctl -u corosync` and `coredumpctl` on {node}",
          f"corosync died on {N}"),
    Cause("corosync-out-of-memory", WARNING, f"corosync on {N} was killed for lack of memory",
          f"{N} ran out of memory, and the kernel killed corosync", "find what uses the memory of {node}"),
    Cause("corosync-gone", WARNING, f"corosync on {N} stopped",
          f"corosync ended on {N} while the host kept running; its journal shows whether it crashed or was stopped",
          "check `journalctl -u corosync` on {node}"),
    Cause("corosync-hung", WARNING, f"corosync on {N} probably hung",
          f"{N} kept running, but its corosync neither responded nor noticed that it had left",
          "check `systemctl status corosync` on {node}"),
    Cause("ring-not-stored", WARNING, f"corosync on {N} could not write to its disk",
          f"corosync on {N} exited because it could not store its ring ID[: {{reason}}]",
          "check the file system of /var/lib/corosync on {node}"),
    Cause("config-older", WARNING, f"{N} has an outdated corosync.conf",
          f"corosync on {N} exited because its config_version is {{mine}}, and the cluster's is {{theirs}}",
          "copy the cluster's corosync.conf to {node}, and start corosync there"),
    Cause("left-at-once", WARNING, f"{N} joined and left at once",
          f"corosync on {N} exited right after it joined, as it does with an outdated corosync.conf",
          "compare config_version on the nodes, and check `journalctl -u corosync` on {node}"),
    Cause("config-invalid", WARNING, f"corosync on {N} could not start",
          f"corosync on {N} rejected its configuration[: {{reason}}]", "run `coroctl conf lint` on {node}"),
    Cause("config-reload", WARNING, f"{N} could not reload corosync.conf",
          f"corosync on {N} kept its old settings[: {{reason}}]", "run `coroctl conf lint` on {node}"),
    Cause("config-differs", WARNING, f"corosync.conf on {N} differs from the cluster's",
          f"corolistener on {N} found a file that the cluster has not agreed on", "run `coroctl conf adopt` on {node}"),
    Cause("wrong-key", WARNING, f"{N} uses a different authkey",
          f"{N} and the other nodes cannot decrypt each other's packets",
          "copy /etc/corosync/authkey from a member to {node}, compare the crypto settings, and restart corosync"),
    Cause("wrong-key/between", WARNING, "the nodes use different authkeys",
          f"{N} received packets that could not be decrypted",
          "compare /etc/corosync/authkey and the crypto settings on all nodes"),
    Cause("qnetd", WARNING, f"{N} could not reach the quorum device",
          f"corosync-qdevice on {N} got no answer from qnetd",
          "if all nodes are affected, check corosync-qnetd and its host; otherwise the network of {node}"),
    Cause("qnetd-refused", WARNING, f"the quorum device refused {N}",
          f"qnetd and corosync-qdevice on {N} did not accept each other",
          "check the certificates and the algorithm in `journalctl -u corosync-qdevice`"),
    Cause("qdevice", WARNING, f"corosync-qdevice on {N} stopped responding",
          f"corosync on {N} lost contact with its local corosync-qdevice",
          "check `systemctl status corosync-qdevice` on {node}"),
    Cause("quorum-lost", CRITICAL, "quorum was lost",
          "no node left, so the quorum device or the expected votes changed", "check `corosync-quorumtool -s`"),
)
_NETWORK: Final = (
    Cause("network/isolated", WARNING, f"{WAS} cut off from the network",
          f"{N} kept running, but the network to the other nodes failed", _PATH, f"{WAS} cut off"),
    Cause("network/alone", WARNING, f"{N} lost contact with all other nodes",
          f"the network of {N} failed, unless the other nodes all went down at once; their logs can tell", _PATH),
    Cause("network/interface", WARNING, f"the network interface of {N} went down",
          f"{N} kept running, but its interface[ {{interface}}] went down or hung",
          "check the cable, switch port and driver of {node}"),
    Cause("network/switch", WARNING, "the network failed on several nodes at once",
          f"the interfaces of {N} went down at the same time, as when a switch or a direct cable fails",
          "check the uptime and log of the switch"),
    Cause("network/partition", WARNING, "network partition: {sides}",
          "the nodes kept running, but the sides could not reach each other",
          "check the switches, links and firewalls between the sides"),
    Cause("network/pair", WARNING, "{first} could not reach {peers:names}",
          "the network failed between {first} and {peers:names}, while other nodes still reached both",
          "check the routes and firewalls between these nodes, and `corosync-cfgtool -s` on each"),
    Cause("network/flapping", WARNING, f"the network of {N} was flapping",
          f"the connection of {N} failed and came back {{times}} times[ on link {{link}}]",
          _PATH),
    Cause("network/packet-loss", WARNING, f"packet loss[ at {N}]",
          "links went down at random, or corosync had to retransmit messages again and again",
          "check `ip -s link` and the MTU on the nodes, and what else uses the cluster network"),
    Cause("network/link", WARNING, f"link {{link}} of {N} went down",
          f"link {{link}} failed between {N} and the other nodes", _PATH),
    Cause("network/link-between", WARNING, f"link {{link}} between {N} went down", f"link {{link}} failed between {N}",
          "check the network of that link, and `corosync-cfgtool -s`"),
    Cause("network/token", WARNING, "the token was late",
          "packets were lost or delayed, or a node stalled briefly; the logs show no node leaving",
          "if it repeats, check the latency of the cluster network and the load of the nodes"),
)
_HOST: Final = (
    Cause("disk-full", WARNING, f"a disk of {N} is full", f"programs on {N} had no space left to write",
          "check `df -h` on {node}"),
    Cause("disk-failed", WARNING, f"disk errors on {N}", f"the kernel of {N} logged errors of a disk[ ({{device}})]",
          "check `journalctl -k` and smartctl on {node}"),
    Cause("cannot-write", WARNING, f"corolistener on {N} could not write to its disk",
          f"a write failed on {N}[: {{why}}][: {{detail}}]",
          "check whether /var/lib/corolistener or /var/log on {node} is full or read-only"),
    Cause("sbd-disk", WARNING, f"sbd on {N} could not read its disk", f"a read by sbd failed on {N}[ ({{device}})]",
          "check the storage paths of {node}, and `sbd -d DEVICE dump`"),
    Cause("interface-hang", WARNING, f"a network interface of {N} hung",
          f"the driver on {N} reported that the interface[ {{interface}}] had stopped sending",
          "check the driver, firmware and offload settings (`ethtool -k`) on {node}"),
    Cause("clock-step", WARNING, f"the clock of {N} jumped", f"the clock of {N} was stepped[ by {{step}} s]",
          "check the time synchronisation of {node}"),
    Cause("unit-died", WARNING, f"[{{unit}}][{{daemon}}] failed on {N}",
          f"[{{unit}}][{{daemon}}] ended abnormally on {N}{_STATUS}", "check its journal on {node}"),
    Cause("resource", WARNING, f"[{{resource}}][{{failed}}] failed on {N}",
          f"[the {{action}} operation of ][{{resource}}][{{failed}}] failed on {N}[ ({{result}})]",
          "check that resource's own log on {node}"),
    Cause("fence-failed", CRITICAL, f"{N} could not be fenced", "the fence agent failed[: {reason}][: {text}]",
          "test the fence device of {node}"),
)
_COROLISTENER: Final = (
    Cause("daemon-died", WARNING, f"corolistener on {N} crashed or was killed",
          f"corolistener on {N} ended without being stopped{_STATUS}", "check `journalctl -u corolistener` on {node}",
          f"corolistener died on {N}", f"corolistener on {N} probably crashed or hung"),
    Cause("daemon-hung", WARNING, f"corolistener on {N} hung",
          f"corolistener on {N} stopped responding, and was killed for that", _LOAD),
    Cause("daemon-paused", WARNING, f"corolistener on {N} stalled for {{seconds:seconds}}",
          f"corolistener did not run on {N} for {{seconds:seconds}}", _LOAD),
    Cause("heartbeats", WARNING, f"{N} lost its lease",
          f"corolistener on {N} got no heartbeats from a majority, although corosync stayed up",
          "check corolistener on the other nodes, and that no firewall blocks its port"),
    Cause("master-silent", WARNING, f"corolistener on {N} stopped responding",
          f"{N} no longer renewed its lease; its corolistener may have hung, died or been cut off",
          "check `journalctl -u corolistener` on {node}"),
    Cause("master-changed", WARNING, f"{N} gave up or lost the master role",
          f"another node was elected; only the events of {N} can tell whether that was planned"),
    Cause("service", WARNING, f"the service failed on {N}",
          f"the service on {N} stopped or did not respond[: {{detail}}]",
          "check the journal of the service's unit on {node}"),
    Cause("promotion", WARNING, f"{N} failed to become master", f"a step of the promotion failed on {N}[: {{detail}}]",
          "check `journalctl -u corolistener` and the service's journal on {node}"),
    Cause("node-check", WARNING, f"node_check failed on {N}", f"node_check failed on {N}[: {{why}}]",
          "run the check by hand on {node}"),
    Cause("uplink", WARNING, f"the virtual IP's interface went down on {N}",
          f"the virtual IP's interface[ {{device}}] on {N} had no carrier",
          "check that interface's cable and switch port"),
    Cause("ping", WARNING, f"{N} could not reach ping_target", f"ping_target did not answer {N}",
          "check the route from {node} to ping_target"),
    Cause("service-network", WARNING, f"{N} was cut off from the service network",
          f"{N} got no answer on the virtual IP's network, while its heartbeats went on over another link",
          "check the switch port and VLAN of the virtual IP's interface on {node}"),
    Cause("address-unreachable", WARNING, f"{N} could not reach the virtual IP",
          f"the master did not answer {N}[: {{why}}]", "check the public network and the master's firewall"),
    Cause("address-conflict", CRITICAL, "another host used the virtual IP",
          "the host with the MAC address {mac} answered for {address}",
          "find that host, and remove the address from it"),
    Cause("state-damaged", WARNING, f"corolistener's files on {N} were lost or damaged",
          f"corolistener on {N} could not use its state file or event database[: {{why}}]", "check the disk of {node}"),
    Cause("alarm", WARNING, f"{N}: {{text}}", f"corolistener on {N} raised the alarm {{what}}[: {{detail}}]",
          "run `coroctl explain {what}`"),
    Cause("vm-failed", WARNING, f"{{machine}} failed on {N}", f"libvirt on {N} failed for {{machine}}[: {{text}}]",
          "check `coroctl vms`, and libvirt's log on {node}"),
)
_PLANNED: Final = (
    Cause("start", PLANNED, f"{N} started", f"corosync was started on {N}, and the logs show no failure before that"),
    Cause("reboot", PLANNED, f"{WAS} rebooted", f"{N} shut down in order for a reboot"),
    Cause("shutdown", PLANNED, f"{WAS} shut down", f"{N} shut down in order"),
    Cause("corosync-stopped", PLANNED, f"corosync was stopped on {N}", f"corosync on {N} was asked to stop"),
    Cause("left-in-order", PLANNED, f"{N} left the cluster in order",
          f"the others received a leave message from {N}, as in a shutdown"),
    Cause("daemon-stopped", PLANNED, f"corolistener was stopped on {N}", f"corolistener on {N} was asked to stop"),
    Cause("promoted", PLANNED, f"{WAS} promoted", f"{WAS} promoted[ by {{by}}]"),
    Cause("priority", PLANNED, f"the priority of {N} was changed",
          f"the priority of {N} was set[ to {{value}}][ by {{by}}]"),
    Cause("suspended", PLANNED, f"{WAS} suspended", f"{WAS} suspended[ by {{by}}]"),
    Cause("standby", PLANNED, f"{WAS} put into standby", f"Pacemaker was told to move all resources off {N}"),
    Cause("switchover", PLANNED, f"{N} handed over", f"{N} gave up the master role in order"),
)
# fmt: on
CAUSES: Final = {row.code: row for row in (*_NODES, *_COROSYNC, *_NETWORK, *_HOST, *_COROLISTENER, *_PLANNED)}
