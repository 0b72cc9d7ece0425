"""Runs the probes of `probes`: `python -IS run_probes.py FILE INODE`.

Standard library only, and nothing of coroctl: systemd starts this script, outside the daemon's sandbox. FILE is a
descriptor of the caller, below /proc, and holds the request as JSON. The script appends a line of JSON for each probe
that it has run: `code`, the exit code or null after a timeout, `output` and `errors`.

It waits for every program that it has killed. So while one is stuck in the kernel, the caller starts no other.
"""

from __future__ import annotations

import grp
import json
import os
import pwd
import subprocess
import sys
import time
from collections.abc import Callable

Result = dict[str, int | str | None]
User = tuple[int, int] | None

BATCH_S = 1.0
"""After this time no further probe is begun, so that the caller gets its first answers soon."""
_CONNECT_S = 2.0


def main(file: str, inode: str) -> None:
    found = os.open(file, os.O_PATH)
    status = os.fstat(found)
    if f"{status.st_dev}:{status.st_ino}" != inode:
        sys.exit("the caller no longer waits")
    with open(f"/proc/self/fd/{found}", "r+b") as exchange:  # noqa: PTH123 - pathlib costs each call 4 ms
        request = json.load(exchange)
        end = time.monotonic() + BATCH_S
        for probe in request["probes"]:
            result = _connect(probe["addresses"]) if probe["addresses"] else _as_qemu(request["limit_s"], **probe)
            exchange.write(json.dumps(result).encode() + b"\n")
            if time.monotonic() >= end:
                break


def _as_qemu(
    limit_s: float, commands: list[list[str]], user: list[int | str] | None, chowned: str, **_: object
) -> Result:
    """Run the commands as QEMU's user, or as root if libvirt would first give the file to that user."""
    try:
        ids = (_id(user[0], pwd.getpwnam), _id(user[1], grp.getgrnam)) if user else None
    except ValueError as error:
        return _result(1, errors=str(error))
    result = _run(commands, ids, limit_s)
    is_denied = "Permission denied" in str(result["errors"])
    # libvirt changes the owner of the file, but not of the directories above it.
    if is_denied and chowned and _run([["stat", "-L", "--", chowned]], ids, limit_s)["code"] == 0:
        return _run(commands, None, limit_s)
    return result


def _id(name: int | str, look_up: Callable[[str], pwd.struct_passwd | grp.struct_group]) -> int:
    """Return the number of a user or a group. As in libvirt, a name comes first, unless there is a plus sign."""
    if isinstance(name, int):
        return name
    try:
        return int(name if name.startswith("+") else look_up(name)[2])
    except (KeyError, ValueError):
        if not name.isdecimal():
            raise ValueError(f"the seclabel's user or group {name} does not exist") from None
        return int(name)


def _run(commands: list[list[str]], user: User, limit_s: float) -> Result:
    """Return the result of the first command that fails, or else of the last one."""
    uid, gid = user if user and user[0] != os.geteuid() else (None, None)
    for command in commands:
        try:
            ended = subprocess.run(
                command,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=limit_s,
                check=False,
                cwd="/",
                user=uid,
                group=gid,
                extra_groups=None if uid is None or gid is None else _groups(uid, gid),
            )
        except subprocess.TimeoutExpired:
            return _result(None)
        except FileNotFoundError:
            return _result(1, errors=f"cannot be checked: {command[0]} is not installed")
        except OSError as error:
            return _result(1, errors=f"cannot run {command[0]}: {error.strerror}")
        if ended.returncode:
            break
    return _result(ended.returncode, ended.stdout.decode(errors="replace"), ended.stderr.decode(errors="replace"))


def _groups(uid: int, gid: int) -> list[int]:
    try:
        return os.getgrouplist(pwd.getpwuid(uid).pw_name, gid)
    except KeyError:
        return [gid]


def _connect(addresses: list[tuple[str, int]]) -> Result:
    """Succeed if any of the addresses accepts a TCP connection."""
    import socket

    result = _result(None)
    for host, port in addresses:
        try:
            socket.create_connection((host, port), _CONNECT_S).close()
        except TimeoutError:
            continue
        except (OSError, UnicodeError, OverflowError) as error:
            result = _result(1, errors=getattr(error, "strerror", None) or str(error))
        else:
            return _result(0)
    return result


def _result(code: int | None, output: str = "", errors: str = "") -> Result:
    return {"code": code, "output": output, "errors": errors}


if __name__ == "__main__":
    main(*sys.argv[1:])
