"""Finds out whether a lab can run on this host, by trying what a lab does.

Being root proves nothing: in an ordinary container, root may neither mount nor create a bridge. The trials run in
namespaces that end with them, or are undone at once.
"""

from __future__ import annotations

import os
import shutil
import tempfile
import uuid

from coroctl.errors import LabError
from coroctl.lab.host import processes
from coroctl.lab.host.run import attempt

PROGRAMS = {
    "corosync": "corosync",
    "systemd-nspawn": "systemd-container",
    "ip": "iproute2",
    "nft": "nftables",
    "setpriv": "util-linux",
    "sysctl": "procps",
}
"""The programs that the lab runs, and the Debian package of each."""

_DISK = """\
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mknod null c 1 3
"""
"""A lab writes devices and trusted attributes to its disks. Root of a user namespace can mount, but do neither."""
_NETWORK = """\
ip link add bridge0 type bridge
ip link add cable0 master bridge0 type veth peer name cable1
[ ! -d /proc/sys/net/ipv6 ] || sysctl -qw net.ipv6.conf.bridge0.disable_ipv6=1
"""


class UnfitHost(LabError):
    """No lab can run on this host, or not for this user."""

    def __init__(self, reason: str, detail: str) -> None:
        super().__init__(f"a lab cannot run here: {reason} ({detail})")
        self.reason = reason
        """The reason in a few words."""


def check_host() -> None:
    """Raise UnfitHost unless this user can run a lab on this host."""
    check_root()
    # The namespace is private, so the trial can cover any folder.
    _try("mount file systems", ["unshare", "--mount", "sh", "-ec", _DISK, "sh", tempfile.gettempdir()])
    _check_programs()  # Only now, so that nobody is told to install them where they would not help.
    _try("create bridges", ["unshare", "--net", "sh", "-ec", _NETWORK])
    # A lab changes the caller's own network namespace. With --check, the kernel commits nothing.
    _try("use nftables", ["nft", "--check", "add table bridge coroctl_trial"])
    _try_control_groups()


def check_root() -> None:
    """Raise UnfitHost unless the caller is root, who alone can reach a lab that is up."""
    if os.geteuid() != 0:
        raise UnfitHost("it needs root", "it creates bridges and boots containers; use sudo")


def _check_programs() -> None:
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing:
        packages = " ".join(PROGRAMS[program] for program in missing)
        raise UnfitHost(f"{missing[0]} is not installed", f"apt-get install --no-install-recommends {packages}")


def _try(what: str, command: list[str]) -> None:
    """Raise UnfitHost, saying that root cannot do ``what``, unless the command succeeds."""
    try:
        result = attempt(command)
    except LabError as error:
        raise UnfitHost(f"root cannot {what}", str(error)) from None
    if result.returncode:
        first_line = result.stderr.strip().partition("\n")[0]
        raise UnfitHost(f"root cannot {what}", first_line or f"exit code {result.returncode}")


def _try_control_groups() -> None:
    reason = "root cannot create control groups"
    hierarchies = processes.hierarchies()
    if not hierarchies:
        raise UnfitHost(reason, "no hierarchy is mounted")
    for hierarchy in hierarchies:
        group = hierarchy / f"coroctl-trial-{uuid.uuid4().hex}"
        try:
            group.mkdir()
            group.rmdir()
        except OSError as error:
            raise UnfitHost(reason, f"{hierarchy}: {error.strerror}") from None
