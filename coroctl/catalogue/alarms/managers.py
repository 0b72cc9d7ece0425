"""Alarms that Pacemaker and Proxmox VE report. The part after the dot is a node's state or a problem (`Manager`)."""

from coroctl.catalogue.alarms.row import CRITICAL, DEGRADED, LAST_SPARE, MINOR
from coroctl.catalogue.alarms.row import AlarmRow as Row

_PVE_CLUSTER = "check journalctl -u pve-cluster, then systemctl restart pve-cluster"

# fmt: off
ROWS = (
    Row("pacemaker.no-dc", CRITICAL, "Pacemaker has no DC: no resource is started, moved or recovered",
        "the election takes 20 s after a start; if this persists, check journalctl -u pacemaker on each node"),
    Row("pacemaker.unclean", CRITICAL, "{name} is unclean: its resources start nowhere else until it is fenced",
        "wait for fencing; only if it is certainly powered off: pcs stonith confirm {name},"
        " or crm node clearstate {name}"),
    Row("pacemaker.fencing-failed", CRITICAL, "Pacemaker could not fence {name}",
        "check its fence device and the network to it: stonith_admin --history {name}, journalctl -u pacemaker"),
    Row("pacemaker.no-fencing", LAST_SPARE,
        "Pacemaker's fencing is disabled: in a network partition, two nodes can run the same resource",
        "add a fence device, then set stonith-enabled=true (pcs property set, or crm configure property)"),
    Row("pacemaker.silent", DEGRADED, "Pacemaker does not respond on this node: it is frozen or gets no CPU time",
        "check the host's load and journalctl -u pacemaker"),
    Row("pacemaker.pending", DEGRADED, "Pacemaker is not running on {name}, or has not joined yet",
        "on {name}: check systemctl status pacemaker; then pcs cluster start {name}, or crm cluster start {name}"),
    Row("pacemaker.failed-action", DEGRADED, "a resource action failed: {name}",
        "check journalctl -u pacemaker on that node; when it is fixed: pcs resource cleanup, or crm resource cleanup"),
    Row("pacemaker.maintenance-mode", DEGRADED,
        "Pacemaker is in maintenance mode: it does not start, stop or monitor resources",
        "when the maintenance is over: pcs property set maintenance-mode=false, or crm maintenance off"),
    Row("pacemaker.standby", MINOR, "{name} is in standby: it runs no resources",
        "when its maintenance is over: pcs node unstandby {name}, or crm node online {name}"),
    Row("pacemaker.maintenance", MINOR, "{name} is in maintenance: Pacemaker does not monitor its resources",
        "when its maintenance is over: pcs node unmaintenance {name}, or crm node ready {name}"),

    Row("proxmox.not-mounted", CRITICAL, "/etc/pve is not mounted: no VM can be started or changed on this node",
        _PVE_CLUSTER),
    Row("proxmox.read-only", CRITICAL,
        "/etc/pve is read-only despite quorum: no VM can be started or changed on this node", _PVE_CLUSTER),
    Row("proxmox.no-master", CRITICAL,
        "the HA master {name} does not respond, and no other node takes over: VMs are not recovered",
        "check ha-manager status, and systemctl status pve-ha-crm on each node"),
    Row("proxmox.fence", CRITICAL, "{name} is being fenced: its VMs start elsewhere once its watchdog has reset it",
        "wait two minutes, then check ha-manager status, and journalctl -u pve-ha-crm on the HA master"),
    Row("proxmox.no-lock", CRITICAL,
        "{name} has lost its HA lock: its watchdog resets it unless it regains the lock within a minute",
        "check that it reaches the other nodes, and journalctl -u pve-ha-lrm -u pve-cluster on it"),
    Row("proxmox.silent", CRITICAL, "the HA agent (LRM) of {name} does not respond, although the node is online",
        "on {name}: check systemctl status pve-ha-lrm, and the clock (chronyc tracking)"),
    Row("proxmox.corosync-conf", DEGRADED, "this node's corosync.conf differs from that of Proxmox VE ({name})",
        "put the settings that you want into /etc/pve/corosync.conf, with a config_version above that of every node"),
    Row("proxmox.disarmed", DEGRADED, "HA is disarmed: VMs are not recovered after a failure",
        "when the maintenance is over: ha-manager crm-command arm-ha"),
    Row("proxmox.service-error", DEGRADED, "HA has given up on {name}: it is in the error state",
        "fix the cause, then ha-manager set {name} --state disabled, and ha-manager set {name} --state started"),
    Row("proxmox.maintenance", MINOR, "{name} is in maintenance: HA runs no VMs on it",
        "when its maintenance is over: ha-manager crm-command node-maintenance disable {name}"),
)
# fmt: on
