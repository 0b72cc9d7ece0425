"""The notes about votes, Pacemaker and Proxmox VE in a forecast, and those of ``ok-to-stop``."""

from __future__ import annotations

from typing import Final

_VOTES: Final = {
    "votes-unknown": "corosync does not report its votes[: {why}]",
    "quorum-kept": "{present:int} of {expected:int} votes are left, and quorum needs {needed:int}",
    "quorum-goes": "quorum would be lost",
    "no-link": "{nodes:nodes} have no working link between them",
    "cut-off": "{nodes:nodes} would be cut off",
    "all-cut-off": "no node would reach any other",
    "links-elsewhere": "the links between {nodes:nodes} work; a node sees only its own, and --ssh or --host sees all",
    "links-unreported": "the links between {nodes:nodes} work; their state is not reported",
    "tie-broken": "auto_tie_breaker gives quorum to the half with {node:node}",
    "tie-lost": "auto_tie_breaker gives quorum only to a half with {node:node}",
    "tie-breaker-unknown": "auto_tie_breaker would decide, and its node is not known",
    "wait-for-all": "wait_for_all is on: if the remaining nodes restart, they have no quorum until all nodes are back",
    "last-man-standing": "last_man_standing lowers the expected votes only after its window (10 s by default)",
    "qnetd-stops": "the quorum device's server runs on {node:node}",
    "ffsplit-minority": "with ffsplit, the quorum device does not vote for fewer than half of the nodes",
    "no-device-vote": "{nodes:nodes} {nodes:verb does/do} not get the quorum device's vote",
    "device-vote-unknown": "it is not known whether {nodes:nodes} {nodes:verb is/are} connected to the quorum device",
    "device-algorithm": "quorum would depend on the quorum device, whose algorithm[ {name}] is not known to coroctl",
    "device-stays": "the quorum device[ at {server}] stays reachable, and is not in a VM on a node that stops",
    "device-tie": "the quorum device's tie breaker and heuristics choose {nodes:nodes}",
    "device-rivals": "with lms, the quorum device may vote for {nodes:nodes} instead, if only cut off and not down",
    "qnetd-runs": "corosync-qnetd runs on {node:node} or in a container there, and may serve this cluster",
    "qnetd-unchecked": "corosync-qnetd does not run on {nodes:nodes}; --ssh or --host checks that",
    "no-heartbeats": "corosync's link between {nodes:nodes} may be down: their heartbeats do not pass",
}
_MANAGERS: Final = {
    "only-corosync": "nothing else depends on these nodes: coroctl found no cluster manager, and checked only quorum",
    "manager-unknown": "the cluster manager cannot be asked[: {why}]",
    "simulation-unread": "the output of crm_simulate is not understood[: {line}]",
    "actions-succeed": "every stop, start and fencing that Pacemaker plans succeeds",
    "fenced-by-pacemaker": "Pacemaker fences {name}",
    "promoted": "{name} is promoted on {host}",
    "runs-on-remote": "{name} is restarted on {host}",
    "fewer-instances": "{name} keeps running with {left:count instance}",
    "fence-device-stops": "the fence device {name} stops",
    "not-placed": "Pacemaker would start it on no other node",
    "not-promoted": "Pacemaker would promote no other instance",
    "unmanaged": "Pacemaker does not manage it at present",
    "shutdown-lock": "shutdown-lock reserves it for its node",
    "no-ha": "not managed by HA",
    "ha-inactive": "HA is disarmed or has no master",
    "policy-freezes": "with the shutdown policy {policy}, HA guests stay stopped during a reboot",
    "policy-migrates": "the shutdown policy is migrate: VMs move live, and containers restart",
    "no-allowed-node": "no remaining node is available that its HA group or rules allow",
    "watchdog-reset": "the HA watchdog resets {nodes:nodes} after about 60 s without quorum",
    "guests-can-start": "the guests' disks, devices and memory are available on the other nodes; HA may choose others",
    "guests-unknown": "it is not known whether {names:names} {names:verb runs/run}",
    "not-moved-yet": "its node is in maintenance mode, but HA has not moved it",
    "ceph": "Ceph is configured, and was not examined[: {why}]",
    "ceph-objects": "Ceph cannot spare {names:names}: {why}",
    "ceph-agrees": "Ceph stays available without {names:names}, with less redundancy",
}
_ANSWERS: Final = {
    "inquorate": "there is no quorum now",
    "offline": "{nodes:nodes} {nodes:verb is/are} already offline",
    "votes-missing": "{nodes:nodes} {nodes:verb is/are} offline",
    "status-unknown": "the status of {nodes:nodes} is not known",
    "views-differ": "{node:node} reports a different membership",
    "two-managers": "a cluster manager runs beside corolistener, and its resources were not examined",
    "other-maintenance": "{nodes:nodes} {nodes:verb is/are} in maintenance, and quorum would depend on "
    "{nodes:verb it/them}",
    "change-in-progress": "a change is in progress: {change}",
    "recovery-in-progress": "the recovery of {nodes:nodes} is not complete",
    "transition": "{names:names} {names:verb is/are} starting, stopping or moving",
    "vms-moving": "the move of {names:names} is in progress, and is not part of the forecast",
    "vms-unaccounted": "{names:names} {names:verb is/are} stopped, and may have been migrated to {nodes:nodes}",
    "failed-there": "{names:names} {names:verb has/have} failed there, and may fail to stop",
    "no-master-now": "no node is master now",
    "no-successor": "no node would be master[: {why}]",
    "too-few-copies": "{left:count up-to-date node} would have the data, and writing needs {needed:int}",
    "replica-lags": "the replica on {node:node} is {size} behind",
    "stay-down": "{names:names} would stay down: {why}",
    "something-stops": "not everything would keep running",
    "master-changes": "{node:node} becomes master[, after {downtime:roughly} of downtime]",
    "taken-over": "{names:names} {names:verb moves/move} to {node:node}",
    "restarts": "{names:names} {names:verb restarts/restart} on {node:node}",
    "vm-restarts": "{names:names} {names:verb is/are} stopped, and started on {node:node}",
    "no-reserve": "{nodes:nodes} must then stay up: the cluster cannot lose {nodes:verb it/any of them}",
}
_RESUME: Final = "[`coroctl resume {paused}`, then ]"
_COLD: Final = "[; add --cold if {vms:names} cannot move live]"
_FIRST_STEPS: Final = {
    "do-bring-back": ("bring the offline nodes back", "votes-missing"),
    "do-repair-link": ("repair the link; see `coroctl links`", "no-link no-heartbeats"),
    "do-check-device": ("check `corosync-qdevice-tool -s` on the remaining nodes", "no-device-vote"),
    "do-ask-all": ("ask again as root with --ssh or --host", "device-vote-unknown"),
    "do-name-offline": ("if the offline nodes are switched off, name them too", "device-rivals"),
    "do-wait": (
        "wait until `coroctl status` shows that the cluster has settled, and ask again",
        "change-in-progress recovery-in-progress transition vms-moving no-master-now views-differ",
    ),
    "do-end-maintenance": (
        "finish the other maintenance; see `coroctl maintenance`",
        "other-maintenance",
    ),
    "do-list-vms": ("check `virsh list` on {nodes:nodes}", "vms-unaccounted"),
    "do-check-replicas": (
        "wait until the replicas have caught up, or repair them; with only two, see `coroctl help two-hosts`",
        "too-few-copies",
    ),
    "do-maintenance": (
        f"run {_RESUME}`coroctl maintenance {{word}}`, which moves the VMs and the master role away{_COLD}",
        "master-changes vm-restarts vm-waits vm-kept vm-paused",
    ),
    "do-check-constraints": (
        "check the constraints and scores with `crm_simulate -Ls`, or disable the resource",
        "not-placed not-promoted",
    ),
    "do-standby": ("put {nodes:nodes} in standby, so that the resources move", "shutdown-lock"),
    "do-manage": ("let Pacemaker manage the resource again, or stop it by hand", "unmanaged"),
    "do-clean-up": ("repair the resource, and run `crm_resource --cleanup`", "failed-there"),
    "do-migrate": ("migrate or shut down the guests that HA does not move", "no-ha no-allowed-node ha-inactive"),
    "do-watch-ha": ("wait for the migration, or find out why it fails; see `ha-manager status`", "not-moved-yet"),
    "do-ha-maintenance": ("run `ha-manager crm-command node-maintenance enable {name}`", "policy-freezes"),
    "do-ask-ceph": ("ask `ceph osd ok-to-stop` and `ceph mon ok-to-stop` about the node's daemons", "ceph"),
    "do-check-ceph": ("wait until Ceph has recovered; see `ceph health detail`", "ceph-objects"),
    "do-noout": ("run `ceph osd set noout`, so that Ceph does not rebalance, and unset it afterwards", "ceph-agrees"),
}
"""Each piece of advice, with the notes that call for it."""

SENTENCES: Final = _VOTES | _MANAGERS | _ANSWERS | {code: text for code, (text, _) in _FIRST_STEPS.items()}
ADVICE: Final = {cause: code for code, (_, causes) in _FIRST_STEPS.items() for cause in causes.split()}
