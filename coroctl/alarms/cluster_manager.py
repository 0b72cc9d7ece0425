"""Alarms that Pacemaker or Proxmox VE gives reason for, each with the command that helps. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from coroctl.alarms.alarm import Alarm, Kind, Severity
from coroctl.model import Snapshot

_KINDS: Final = {"Pacemaker": Kind.PACEMAKER, "Proxmox VE": Kind.PROXMOX}
_CRITICAL, _WARNING = Severity.CRITICAL, Severity.WARNING

ALARMS: Final = {
    "pacemaker.silent": (
        _WARNING,
        "Pacemaker does not answer on this node: it is frozen or starved",
        "look at the host's load, and at journalctl -u pacemaker",
    ),
    "pacemaker.no-dc": (
        _CRITICAL,
        "Pacemaker has no DC: nobody starts, moves or recovers resources",
        "after a start this takes 20 s; if it lasts, see journalctl -u pacemaker on each node",
    ),
    "pacemaker.unclean": (
        _CRITICAL,
        "{0} is unclean: until it is fenced, what ran there starts nowhere else",
        "wait for its fencing; only if it surely has no power: pcs stonith confirm {0}, or crm node clearstate {0}",
    ),
    "pacemaker.fencing-failed": (
        _CRITICAL,
        "Pacemaker could not fence {0}",
        "look at its fence device and at the network to it: stonith_admin --history {0}, journalctl -u pacemaker",
    ),
    "pacemaker.pending": (
        _WARNING,
        "Pacemaker does not run on {0}, or has not joined yet",
        "there: systemctl status pacemaker; then pcs cluster start {0}, or crm cluster start {0}",
    ),
    "pacemaker.failed-action": (
        _WARNING,
        "an action failed: {0}",
        "journalctl -u pacemaker there says more; when it is mended: pcs resource cleanup, or crm resource cleanup",
    ),
    "pacemaker.standby": (
        _WARNING,
        "{0} is in standby: it runs no resources",
        "when its maintenance is over: pcs node unstandby {0}, or crm node online {0}",
    ),
    "pacemaker.maintenance": (
        _WARNING,
        "{0} is in maintenance: Pacemaker does not watch its resources",
        "when that is over: pcs node unmaintenance {0}, or crm node ready {0}",
    ),
    "pacemaker.maintenance-mode": (
        _WARNING,
        "Pacemaker is in maintenance mode: it starts, stops and watches no resources",
        "when that is over: pcs property set maintenance-mode=false, or crm maintenance off",
    ),
    "pacemaker.no-fencing": (
        _WARNING,
        "Pacemaker's fencing is off: after a cut, two nodes may run the same resource",
        "add a fence device; then set stonith-enabled=true (pcs property set, or crm configure property)",
    ),
    "proxmox.not-mounted": (
        _CRITICAL,
        "/etc/pve is not mounted: no VM can be started or changed on this node",
        "journalctl -u pve-cluster says why; then systemctl restart pve-cluster",
    ),
    "proxmox.read-only": (
        _CRITICAL,
        "/etc/pve is read-only, though there is quorum: no VM can be started or changed on this node",
        "journalctl -u pve-cluster says why; then systemctl restart pve-cluster",
    ),
    "proxmox.corosync-conf": (
        _WARNING,
        "this node's corosync.conf is not the one of Proxmox VE ({0})",
        "put the settings that you want into /etc/pve/corosync.conf, with a config_version above that of every node",
    ),
    "proxmox.no-master": (
        _CRITICAL,
        "the HA master {0} gives no sign, and no other node takes over: VMs are not recovered",
        "ha-manager status; on each node: systemctl status pve-ha-crm",
    ),
    "proxmox.disarmed": (
        _WARNING,
        "HA is disarmed: VMs are not recovered after a failure",
        "when the maintenance is over: ha-manager crm-command arm-ha",
    ),
    "proxmox.service-error": (
        _WARNING,
        "HA has given {0} up: it is in state error",
        "mend it; then ha-manager set {0} --state disabled, and ha-manager set {0} --state started",
    ),
    "proxmox.fence": (
        _CRITICAL,
        "{0} is being fenced: its VMs start elsewhere when its watchdog has surely reset it",
        "wait two minutes; then see ha-manager status, and journalctl -u pve-ha-crm on the HA master",
    ),
    "proxmox.no-lock": (
        _CRITICAL,
        "{0} has lost its HA lock: if it does not get it back within a minute, its watchdog resets it",
        "does it reach the other nodes? journalctl -u pve-ha-lrm -u pve-cluster there",
    ),
    "proxmox.silent": (
        _CRITICAL,
        "HA gives no sign on {0}, though the node is joined",
        "there: systemctl status pve-ha-lrm, and the clock (chronyc tracking)",
    ),
    "proxmox.maintenance": (
        _WARNING,
        "{0} is in maintenance: HA runs no VMs there",
        "when that is over: ha-manager crm-command node-maintenance disable {0}",
    ),
}
"""Severity, text and advice by code. What follows the dot is a state of a node (`Manager.nodes`), or a problem.

Alarms of the same severity are told in this order: a failure comes before what somebody has asked for.
"""


def problems(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield an alarm for each node's state, and for each problem, that somebody must look at."""
    manager = snapshot.manager
    if manager is None:
        return
    kind = _KINDS[manager.name]
    states = ((one.state, one.name, one.node) for one in manager.nodes)
    found = (*states, *((which, about, None) for which, about in manager.problems))
    for code, (severity, text, todo) in ALARMS.items():
        for which, about, node in found:
            # Without quorum /etc/pve must be read-only, and the alarm about quorum says what to do.
            if code == f"{kind.value}.{which}" and not (which == "read-only" and snapshot.quorate is False):
                yield Alarm(severity, kind, text.format(about), todo.format(about), node, which)
