"""Runs a command in a root file system, with namespaces of its own and cgroup v2 alone, and cleans up after it.

``python -m tests.debian13.keeper LIFELINE ROOT FOLDER COMMAND...``. The command writes to an overlay in memory, and
sees FOLDER as /mnt. LIFELINE is the inherited reading end of a pipe. When its other end is closed, as by the death of
the caller, everything in the root is killed. Only the control group would outlive that, so this process removes it.
"""

from __future__ import annotations

import os
import select
import subprocess
import sys

from coroctl.lab.host import processes
from coroctl.lab.lifecycle import end_on_signals
from coroctl.system_calls import pidfd_open

_NAMESPACES = ("--cgroup", "--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--kill-child")

# The last shell stays the first process of the PID namespace, and reaps the nodes' keepers.
_ENTER = """\
root=$1
exec 3<"$2"
shift 2
mount -t tmpfs -o mode=0755 tmpfs /run
mkdir /run/upper /run/work /run/root
mount -t overlay overlay -o "lowerdir=$root,upperdir=/run/upper,workdir=/run/work" /run/root
cd /run/root
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount --rbind /dev dev
mount --no-canonicalize --bind -o ro /proc/self/fd/3 mnt
exec 3<&-
mkdir -p var/cache/coroctl-lab
for folder in dev/shm tmp; do mount -t tmpfs tmpfs $folder; done
for folder in run var/cache/coroctl-lab; do mount -t tmpfs -o mode=0755 tmpfs $folder; done
mkdir run/systemd run/lock
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin
pivot_root . media
cd /
umount --lazy /media
ip link set lo up
umask 022
exec env -i PATH=$PATH HOME=/root LANG=C.UTF-8 ${TERM:+"TERM=$TERM"} sh -c '"$@"; exit $?' sh "$@"
"""


def group_of(keeper: int) -> str:
    """Return the name of the control group that has everything in a keeper's root."""
    return f"coroctl-root-{keeper}"


def main(lifeline: int, arguments: list[str]) -> int:
    end_on_signals()
    group = group_of(os.getpid())
    try:
        first = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "unshare", *_NAMESPACES, "sh", "-ec", _ENTER, "sh", *arguments],
            preexec_fn=lambda: processes.enter_group(group),
        )
        try:
            select.select([lifeline, pidfd_open(first.pid)], [], [])
        finally:
            first.kill()
        return first.wait()
    finally:
        processes.remove_group(group)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2:]))
