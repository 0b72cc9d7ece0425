"""Faults that sit unnoticed on a standby. They were chosen without knowledge of the readiness checks."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

import pytest

from coroctl.lab.services.shared_disk import DEVICE
from coroctl.lab.vms.vms import SHARED
from tests.lab.readiness.set_ups import BRIDGE, DATABASE, HAPROXY, HAPROXY_CFG, SCRIPT, UNIT, VMS, SetUp


class Outcome(StrEnum):
    WARNED = "warned"
    """`coroctl check` on another node names the standby."""
    DRILL = "drill"
    """There is no warning, but `coroctl drill` fails, and the master serves again."""
    SERVED = "served"
    """Neither notices the fault, and the failover works."""
    MISSED = "missed"
    """Clients are not served after the master's power cut, or after the drill."""


class Fault(NamedTuple):
    """`make` and `undo` are shell scripts for the standby."""

    name: str
    set_up: SetUp
    expected: Outcome
    make: str
    undo: str
    fence_device: bool = False
    """Fence devices are checked only hourly, so `coroctl fence test` follows each script."""


def _removed(path: str) -> tuple[str, str]:
    return f"mv {path} /root/removed", f"mv /root/removed {path}"


def _edited(path: str, sed: str, then: str = "") -> tuple[str, str]:
    make = f"cp {path} /root/original; sed -i '{sed}' {path}; if cmp -s {path} /root/original; then exit 1; fi"
    return f"{make}; {then}", f"cp /root/original {path}; {then}"


_UNIT_FILE = "/etc/systemd/system/vmmgr.service"
_POSTGRESQL = "/etc/postgresql/*/main"
_CHOWN = "chown -R postgres /etc/postgresql /var/log/postgresql /run/postgresql"
_RESTART = "systemctl reset-failed haproxy; systemctl restart haproxy"
"""After a reload, old workers can still listen with the old configuration."""

FAULTS = (
    Fault(
        "unit-left-masked",
        UNIT,
        Outcome.WARNED,
        f"mv {_UNIT_FILE} /root/removed; systemctl mask vmmgr",
        f"systemctl unmask vmmgr; mv /root/removed {_UNIT_FILE}; systemctl daemon-reload",
    ),
    Fault("script-not-deployed", UNIT, Outcome.WARNED, *_removed(SCRIPT)),
    Fault("service-account-deleted", UNIT, Outcome.WARNED, "userdel labpage", "useradd --system labpage"),
    Fault(
        "port-taken-by-a-forgotten-server",
        UNIT,
        Outcome.WARNED,
        "mkdir -p /srv/empty; systemd-run --collect --unit=forgotten python3 -m http.server -d /srv/empty 1500",
        "systemctl stop forgotten",
    ),
    Fault(
        "firewall-drops-the-port",
        UNIT,
        Outcome.WARNED,
        "nft 'table inet site { chain input { type filter hook input priority 0; iif != lo tcp dport 1500 drop; }; }'",
        "nft delete table inet site",
    ),
    Fault(
        "ipv6-disabled-by-hardening",
        UNIT,
        Outcome.WARNED,
        "ip -6 address save dev eth0 scope global > /root/addresses; sysctl -w net.ipv6.conf.all.disable_ipv6=1",
        "sysctl -w net.ipv6.conf.all.disable_ipv6=0; ip -6 address restore < /root/addresses",
    ),
    Fault(
        "shared-disk-renamed",
        DATABASE,
        Outcome.WARNED,
        f"touch /dev/mpathb; mount --bind {DEVICE} /dev/mpathb; umount {DEVICE}; rm {DEVICE}",
        f"touch {DEVICE}; mount --bind /dev/mpathb {DEVICE}; umount /dev/mpathb; rm /dev/mpathb",
    ),
    Fault(
        "preloaded-extension-not-installed",
        DATABASE,
        Outcome.WARNED,
        *_edited(f"{_POSTGRESQL}/postgresql.conf", "$a shared_preload_libraries = pgaudit"),
    ),
    Fault(
        "uid-differs-after-a-reinstallation",
        DATABASE,
        Outcome.WARNED,
        f"id -u postgres > /root/uid; usermod -u 4321 postgres; {_CHOWN}",
        f"usermod -u $(cat /root/uid) postgres; {_CHOWN}",
    ),
    Fault("pg-hba-lacks-the-clients", DATABASE, Outcome.WARNED, *_edited(f"{_POSTGRESQL}/pg_hba.conf", "/^host lab/d")),
    Fault(
        "log-volume-full",
        DATABASE,
        Outcome.SERVED,
        "mount -t tmpfs -o size=1M logs /var/log/postgresql; fallocate -l 1M /var/log/postgresql/old.log",
        "umount --lazy /var/log/postgresql",
    ),
    Fault(
        "fence-device-has-a-new-address",
        DATABASE,
        Outcome.WARNED,
        *_edited("/etc/corolistener/fence.conf", "/^plug = node1/a switch = /srv/coroctl-lab/power/replaced"),
        fence_device=True,
    ),
    Fault(
        "fence-agent-lost-its-python",
        DATABASE,
        Outcome.WARNED,
        *_edited("/usr/sbin/fence_coroctl", "1c #!/usr/bin/python3.7"),
        fence_device=True,
    ),
    Fault(
        "restarted-without-nonlocal-bind",
        HAPROXY,
        Outcome.WARNED,
        "sysctl -w net.ipv4.ip_nonlocal_bind=0; ! systemctl restart haproxy",
        f"sysctl -w net.ipv4.ip_nonlocal_bind=1; {_RESTART}",
    ),
    Fault("frontend-never-copied", HAPROXY, Outcome.WARNED, *_edited(HAPROXY_CFG, "/^frontend page/,/^$/d", _RESTART)),
    Fault("backend-has-moved", HAPROXY, Outcome.WARNED, *_edited(HAPROXY_CFG, "/server app/s/8080/8081/", _RESTART)),
    Fault("typo-not-yet-reloaded", HAPROXY, Outcome.WARNED, *_edited(HAPROXY_CFG, "s/default_backend/default_bakend/")),
    Fault("image-store-not-mounted", VMS, Outcome.WARNED, f"mount -t tmpfs empty {SHARED}", f"umount {SHARED}"),
    Fault(
        "image-store-read-only",
        VMS,
        Outcome.WARNED,
        f"mount -o remount,bind,ro {SHARED}",
        f"mount -o remount,bind,rw {SHARED}",
    ),
    Fault("bridge-lost-at-a-reboot", VMS, Outcome.WARNED, "ip link delete guests", BRIDGE),
    Fault("swtpm-autoremoved", VMS, Outcome.WARNED, *_removed("/usr/bin/swtpm")),
    Fault("qemu-lacks-a-library", VMS, Outcome.WARNED, *_removed("/usr/lib/$(uname -m)-linux-gnu/libslirp.so.0")),
)


IN_THE_SOAK = ("unit-left-masked", "ipv6-disabled-by-hardening")
"""The other set-ups each need a costly lab. services/test_readiness.py has further faults for the soak."""
LONG = pytest.mark.long(piece="repetitions")


def of(set_up: SetUp) -> list[object]:
    """Return the faults of a set-up, as parameters of a test."""
    return [
        pytest.param(fault, id=fault.name, marks=() if fault.name in IN_THE_SOAK else LONG)
        for fault in FAULTS
        if fault.set_up is set_up
    ]
