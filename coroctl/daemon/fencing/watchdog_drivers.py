"""What Linux's watchdog drivers do beyond what their ioctls report. Reads sysfs; opens no device."""

from __future__ import annotations

import os
from pathlib import Path
from typing import NamedTuple

SYSFS = Path("/sys")
IPMI = "IPMI"
"""The identity of ipmi_watchdog. It is no part of the kernel's watchdog core: it reports no options and has no entry
in /sys/class/watchdog, yet it goes on counting after a close without the magic character."""
COUNTS_ONCE = frozenset({IPMI, "Software Watchdog"})
"""Drivers that are known to reset when their timeout is over. Intel's TCO timer may run out twice before it resets,
depending on chipset and firmware, and it hides behind more than one driver."""
LEGACY_DEVICE = os.makedev(10, 130)
"""/dev/watchdog: another name of watchdog0, unless a driver outside the watchdog core has it."""


class Driver(NamedTuple):
    timeouts: int
    """How many timeouts may pass between the daemon's last feed and the reset."""
    nowayout: bool
    objection: str
    """Why the device may never reset the node; empty if it will."""


def examine(identity: str, device: int, *, magic_close: bool) -> Driver:
    """Return what is known of the driver with this identity, behind this device number."""
    nowayout = _nowayout(identity, device)
    objection = ""
    if identity == IPMI and _read("module/ipmi_watchdog/parameters/action") == "none":
        objection = "ipmi_watchdog is loaded with action=none"
    elif not (magic_close or nowayout or identity == IPMI):
        objection = "its driver disarms it when the daemon dies (no magic close)"
    # A daemon that has stopped feeding may die just before the reset, and the kernel feeds once more at that close.
    return Driver(2 * (1 if identity in COUNTS_ONCE else 2), nowayout, objection)


def _nowayout(identity: str, device: int) -> bool:
    if identity == IPMI:
        return _read("module/ipmi_watchdog/parameters/nowayout") in ("Y", "1")
    if device == LEGACY_DEVICE:
        return _read("class/watchdog/watchdog0/nowayout") == "1"
    return _read(f"dev/char/{os.major(device)}:{os.minor(device)}/nowayout") == "1"


def _read(name: str) -> str:
    try:
        return (SYSFS / name).read_text(encoding="ascii", errors="replace").strip()
    except OSError:
        return ""
