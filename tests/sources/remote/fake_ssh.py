"""A stand-in for ssh that runs the real node.sh on this computer, with a folder for each host as its root."""

from __future__ import annotations

import shutil
import threading

from coroctl.sources.remote.transport import connection

_SSH = """#!/bin/sh
echo "$*" >> "${0%/*}/calls"
while [ "$1" != -- ]; do [ "$1" = -G ] && exec cat "${0%/*}/settings"; shift; done
export NODE="${0%/*}/${2#*@}"
[ -d "$NODE" ] || { echo "ssh: Could not resolve hostname $2: Name or service not known" >&2; exit 255; }
echo $$ > "$NODE/pid"
[ ! -e "$NODE/login" ] || . "$NODE/login"
PATH=$NODE/bin:${0%/*}/bin
eval "$3"
"""
_TOOL = """#!/bin/sh
while [ -e "$NODE/frozen" ]; do sleep 0; done
[ ! -e "$NODE/failure" ] || [ -n "$SUDO_USER" ] || { cat "$NODE/failure" >&2; exit 1; }
case "$*" in -s*) cat "$NODE/quorum" ;; -m*) cat "$NODE/statistics" ;; *) cat "$NODE/keys" ;; esac
"""
_PROGRAMS = (
    "sh",
    "awk",
    "base64",
    "cksum",
    "gzip",
    "cat",
    "cut",
    "date",
    "flock",
    "grep",
    "id",
    "ls",
    "od",
    "sed",
    "sha256sum",
    "stat",
    "tail",
    "uname",
)


def confined_script(original=connection.script):
    """Return node.sh, changed so that it sees only its host's files and programs."""
    script = original().replace(b"\ncd /\n", b'\ncd "$NODE"\n').replace(b"\nPATH=$PATH:", b"\n: ")
    assert script.count(b"$NODE") == 1
    return script


class Hosts:
    """The hosts that `ssh` reaches. Their time runs five times as fast."""

    def __init__(self, folder):
        self.folder = folder
        self.ssh = (str(self.program("ssh", _SSH)),)
        self.program("bin/sleep", f"#!/bin/sh\nexec {shutil.which('sleep')} 0.2\n")
        for name in _PROGRAMS:
            (folder / "bin" / name).symlink_to(shutil.which(name))

    def add(self, cluster, nodeid, host=None):
        """Make a node of a `samples.Cluster` reachable, or change what it says. `host` defaults to its name."""
        host = host or cluster.names[nodeid - 1]
        self.write(f"{host}/keys", cluster.keys())
        self.write(f"{host}/quorum", cluster.quorum(nodeid))
        self.write(f"{host}/statistics", cluster.statistics(nodeid) + cluster.figures())
        self.write(f"{host}/etc/corosync/corosync.conf", cluster.conf())
        for tool in ("cmapctl", "quorumtool"):
            self.program(f"{host}/bin/corosync-{tool}", _TOOL)

    def write(self, name, text, mode=0o644):
        path, new = self.folder / name, self.folder / "new"
        path.parent.mkdir(parents=True, exist_ok=True)
        new.write_text(text)
        new.chmod(mode)
        return new.replace(path)

    def program(self, name, text):
        return self.write(name, text if text.startswith("#!") else f"#!/bin/sh\n{text}\n", 0o755)

    def logins(self):
        """Return the destinations that ssh was started for."""
        calls = (self.folder / "calls").read_text().splitlines()
        return [call.partition(" -- ")[2].removesuffix(" exec sh") for call in calls if "-G" not in call.split()]


def availability(wanted):
    return lambda answers: answers[0].snapshot is not None and answers[0].snapshot.availability is wanted


def until(feed, holds, timeout_s=30):
    """Return the feed's answers as soon as `holds` is true of them."""
    published = threading.Semaphore(0)
    feed.start(lambda _update: published.release())
    expired = threading.Event()
    timer = threading.Timer(timeout_s, lambda: (expired.set(), published.release()))
    timer.start()
    try:
        while not holds(answers := feed.answers()):
            assert not expired.is_set(), answers
            published.acquire()
    finally:
        timer.cancel()
    return answers
