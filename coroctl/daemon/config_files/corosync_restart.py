"""Starts a corosync that systemd has given up on, once this node has the cluster's file.

corosync exits if the other nodes have a newer file. If the file arrives only after the unit's start limit is reached,
for example because the disk was full, nothing else would start corosync again. Blocks, with a time limit.
"""

from __future__ import annotations

import subprocess

UNIT = "corosync.service"
SYSTEMCTL_S = 5.0
_EXITED = frozenset({"Result=exit-code", "Result=start-limit-hit"})


def start_if_failed() -> bool:
    """Start corosync if its unit has failed; return True if so. A corosync that an operator has stopped stays off."""
    try:
        state = set(_systemctl("show", "--property=ActiveState,Result").split())
        if "ActiveState=failed" not in state or state.isdisjoint(_EXITED):
            return False
        _systemctl("reset-failed")
        _systemctl("start", "--no-block")
    except (OSError, subprocess.SubprocessError):
        return False
    return True


def _systemctl(*words: str) -> str:
    command = ["systemctl", *words, UNIT]
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SYSTEMCTL_S, check=True
    ).stdout
