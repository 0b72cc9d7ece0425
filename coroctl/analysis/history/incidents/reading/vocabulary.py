"""What log lines and corolistener's events mean to the rules. Anything that is not listed here is ignored.

A key is a code, or ``CODE/VALUE`` if it applies only when a field has that value. Its meaning is the kind of a fact.
If the fact is about another node, the field with that node's name follows, or `#` and the field with its ID.
"""

from __future__ import annotations

from typing import Final


def _all(meaning: str, codes: str) -> dict[str, str]:
    return dict.fromkeys(codes.split(), meaning)


LINES: Final = {
    # corosync
    "corosync-started": "corosync-started",
    "node-stopped": "corosync-stopping #node",
    **_all("corosync-stopping", "stopped-by-signal unit-stopping"),
    "service-died/corosync.service": "corosync-died",
    **_all("paused", "not-scheduled process-paused"),
    **_all("lost-member", "membership-left leave-not-announced"),
    "quorum-lost": "quorum-lost",
    "quorum-gained": "quorum-gained",
    "link-down": "link-down #node",
    "link-up": "link-up #node",
    **_all("token-lost", "token-timed-out token-late"),
    **_all("retransmits", "retransmits failed-to-receive"),
    **_all("wrong-key", "wrong-key packet-not-decrypted"),
    "config-version-older": "config-older",
    **_all("reload-failed", "config-reload-failed config-change-ignored"),
    **_all("config-invalid", "config-invalid config-syntax config-unreadable config-name-missing key-unusable"),
    **_all("config-invalid", "node-id-twice address-not-found log-file-unusable state-folder-missing"),
    "ring-id-not-stored": "ring-not-stored",
    **_all("qnetd-lost", "qnetd-unreachable qnetd-silent"),
    **_all("qnetd-refused", "qnetd-refused qdevice-tls"),
    "qdevice-contact-lost": "qdevice-lost",
    # the host
    "machine-started": "kernel-started",
    **_all("shutting-down", "machine-stops pve-node-shutdown"),
    "power-key": "power-key",
    **_all("shutdown-asked", "shutdown-requested shutdown-command"),
    "guest-shutdown": "guest-shutdown",
    "ups-shutdown": "ups-shutdown",
    "overheated": "overheated",
    "kernel-panic": "kernel-panic",
    "sysrq-reset": "sysrq",
    **_all("lockup", "cpu-stuck rcu-stall task-blocked cpu-hard-lockup kernel-oops"),
    "out-of-memory": "out-of-memory",
    "disk-full": "disk-full",
    **_all("disk-failed", "disk-error file-system-stopped disk-timeout"),
    **_all("interface-down", "interface-down interface-hangs bond-down bond-member-down own-interface-down"),
    "interface-up": "interface-up",
    "clock-stepped": "clock-stepped",
    "service-died/corolistener.service": "daemon-died",
    "guard-killed-daemon": "daemon-hung",
    "service-died": "unit-died",
    # Pacemaker, sbd and Proxmox VE
    **_all("fence-asked node", "pcmk-fence-decided pcmk-fence-requested pcmk-fence-planned pcmk-fence-client"),
    **_all("", "pcmk-fence-client/on pcmk-fence-done/on pcmk-fence-requested/on pcmk-fence-failed/on"),
    "pve-ha-node-state/fence": "fence-asked node",
    **_all("fenced node", "pcmk-fence-done pcmk-fence-confirmed pve-fence-done"),
    **_all("fence-failed node", "pcmk-fence-failed pcmk-fence-no-device pcmk-fencing-given-up"),
    **_all("watchdog", "pve-watchdog-expired pve-watchdog-client-gone sbd-reset watchdog-fired pcmk-panic"),
    **_all("fence-asked", "sbd-command/reset sbd-command/off sbd-command/crashdump sbd-fence-request"),
    **_all("watchdog-late", "pve-watchdog-expiring pve-ha-state-lost/lost_agent_lock sbd-no-liveness"),
    **_all("watchdog-fed", "pve-watchdog-saved pve-ha-state/active sbd-servant-healthy"),
    **_all("sbd-disk-failed", "sbd-disk-unreadable sbd-disks-lost"),
    "pcmk-fenced-self": "fenced-alive",
    "pcmk-daemon-died": "unit-died",
    "pcmk-action-failed": "resource-failed node",
    "pcmk-action-failed/probe": "",
    **_all("resource-failed", "pve-guest-start-failed pve-guest-stop-failed pve-migration-failed"),
    **_all("resource-started node", "pcmk-action-done/start pcmk-action-done/promote"),
    "pve-guest-started": "resource-started",
    "pve-guest-recovered": "recovered to",
    "pve-guest-stranded": "stranded node",
    **_all("standby node", "pcmk-standby/on pcmk-standby/true"),
    "pcmk-standby": "resumed node",
}

EVENTS: Final = {
    # the daemon and its node
    "incarnation": "daemon-started",
    "stopping": "daemon-stopping",
    "stalled": "stalled",
    "node-leaving": "shutting-down",
    "corosync-lost": "corosync-gone",
    "link-down": "link-down #of",
    "link-up": "link-up #of",
    "watchdog-not-fed": "watchdog-unfed",
    **_all("cannot-write", "record-fails alarm/store"),
    "record-works": "writes-again",
    **_all("config-differs", "alarm/conflict alarm/minority slave/stale suspended/stale"),
    "configuration": "config-loaded",
    # the master
    "step/add address": "address-up",
    "step/disarm": "address-down",
    "master": "master",
    "sample": "sample",
    "granted": "voted",
    "lease": "leased",
    "lease-lost": "lease-lost",
    "hand-over": "hand-over",
    **_all("eligible", "slave slave/holdoff slave/handed-over"),
    **_all("uplink-down", "slave/uplink suspended/uplink coordinator/uplink no-carrier"),
    **_all("ping-failed", "slave/ping suspended/ping coordinator/ping"),
    **_all("no-heartbeats", "slave/hears-too-few suspended/hears-too-few"),
    "node-check-fails": "check-failed",
    "node-check-passes": "check-passed",
    "alarm/service": "service-failed",
    "service-back": "service-back",
    "alarm/promotion": "promotion-failed",
    "unreachable": "address-unreachable",
    "address-conflict": "address-conflict",
    **_all("alarm", "alarm/address-gone alarm/gate-gone alarm/twins alarm/older-state alarm/not-ended alarm/mad-term"),
    "database-damaged": "state-damaged",
    "start/no-state": "new-node",
    "alarm/state-lost": "state-damaged",
    **_all("failover-waits", "alarm/takeover alarm/positions"),
    # operators
    "changed/promote": "promoted #node",
    "changed/priority": "priority #node",
    "changed/suspend": "suspended #node",
    "changed/resume": "resumed #node",
    "changed/mark": "marked #node",
    "changed/node-remove": "removed #node",
    # VMs
    "fencing": "fence-asked #of",
    **_all("fenced #of", "node-failed/fenced node-failed/watchdog"),
    "node-failed/confirmed": "confirmed-dead #of",
    "fencing-failed": "fence-failed #of",
    **_all("stranded #about", "alarm/no-watchdog alarm/no-fencing alarm/stopped-cleanly"),
    "machine-command-failed": "vm-failed",
    "machine-started": "vm-started",
    "machine-adopted": "vm-started #of",
    "recovered": "recovered",
}
