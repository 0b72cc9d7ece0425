"""The lease's loop waits for no program and no disk, and clients do not cost it its priority."""

from __future__ import annotations

import re

import pytest

from coroctl.lab.installation import PYTHON
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.cluster import CONF
from tests.lab.marks import VARIANT

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

MOUNT = "[Mount]\nWhat=tmpfs\nWhere=/srv/data\nType=tmpfs\n"
SLOW_SYSTEMCTL = """
import fcntl, os, shutil, signal, subprocess
copy = shutil.copy("/usr/bin/systemctl", "/usr/sbin/systemctl.new")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
fcntl.fcntl(os.open(copy, os.O_RDONLY), fcntl.F_SETLEASE, fcntl.F_WRLCK)
os.rename(copy, "/usr/sbin/systemctl")  # The daemon looks there first.
subprocess.run(["/usr/bin/systemctl", "daemon-reload"])
assert signal.sigtimedwait([signal.SIGIO], 70)
signal.sigtimedwait([], 7)  # This outlasts the lease, and the time that systemctl has to answer.
os.unlink("/usr/sbin/systemctl")
"""
FLOOD = """
import grp, os, sys, threading, time
from coroctl.sources.corolistener.client import Client
os.setgid(grp.getgrnam("coroctl").gr_gid)
os.setuid(int(sys.argv[1]))
def ask(end):
    while time.monotonic() < end:
        Client().events(timeout_s=60), Client().snapshot(60)
for _ in range(8):
    threading.Thread(target=ask, args=(time.monotonic() + 6,)).start()
"""


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=1000, lose_unsynced=True, extra_ips=("ipv6",))


def may_wait(call):
    """Return True if strace's line starts a process, or names a file that is not in memory."""
    if call.startswith(("clone", "fork", "vfork")):
        return "CLONE_THREAD" not in call
    return bool(re.search(r'["<]/(?!(proc|sys|run|dev|memfd)\b|>)', call))


@pytest.fixture
def _restored(cluster):
    """Afterwards, take the keys, the mount and the hook out of the lab that the other tests share."""
    lab = cluster.lab
    before = lab.run(lab.names[0], "cat", CONF)
    yield
    cluster.edit(lambda _: before)
    for one in lab.names:
        lab.run(one, "systemctl", "stop", "corolistener", timeout_s=90)
    for one in lab.names:
        lab.run(one, "rm", "-f", "/etc/systemd/system/srv-data.mount", "/etc/corolistener/hooks.d/hook")
        cluster.shell(one, "systemctl daemon-reload; systemctl start corolistener")


@pytest.mark.usefixtures("_restored")
def test_the_loop_starts_no_process_and_touches_no_disk(cluster):
    lab, master = cluster.lab, cluster.settle()
    name = cluster.best(without=master)
    for one in lab.names:
        cluster.shell(one, f"printf '{MOUNT}' > /etc/systemd/system/srv-data.mount")
    cluster.shell(name, "install -D /bin/true /etc/corolistener/hooks.d/hook")
    pid = cluster.main_pid(name, "corolistener")
    calls = "%file,%process,read,write,pread64,pwrite64,getdents64,fsync,fdatasync"
    cluster.shell(name, f"systemd-run -q -u trace strace -y -s 0 -e trace={calls} -o /run/trace -p {pid}")
    cluster.wait_output(name, "/run/", "head", "-n", "500", "/run/trace")
    keys = "corolistener {\n  ping_target: 127.0.0.1\n  node_check: /bin/true\n  service_check: /bin/true"
    cluster.edit(lambda text: text.replace("corolistener {", keys).replace("service: ", "service: srv-data.mount "))
    cluster.wait_output(name, "ping", "pgrep", "-l", "-P", str(pid))
    cluster.wait_eligible(name)
    for words in (f"promote {name} --yes", "status", "log -n 1", "events", "conf set service_restarts 3 --yes"):
        lab.run(name, "coroctl", *words.split(), timeout_s=90)
    lab.run(name, "mountpoint", "/srv/data")
    lab.run(name, "systemctl", "reload", "corolistener")
    cluster.wait_eligible(master)
    lab.run(name, "coroctl", "promote", master, "--yes", timeout_s=90)
    lab.run(name, "systemctl", "stop", "trace")
    assert [call for call in lab.run(name, "cat", "/run/trace").splitlines() if may_wait(call)] == []
    assert " /var/" not in lab.run(name, "cat", f"/proc/{pid}/maps")


@VARIANT
def test_a_program_that_is_slow_to_read_costs_no_lease(cluster):
    master, leases = cluster.settle(), cluster.leases()
    cluster.lab.run(master, PYTHON, "-c", SLOW_SYSTEMCTL, timeout_s=100)
    cluster.checker.prove("the daemon has waited for systemctl to be read")
    assert (cluster.settle(), cluster.leases()) == (master, leases)
    cluster.finish(answered=(master,))


@VARIANT
def test_a_flood_costs_no_priority_and_lets_a_change_through(cluster):
    master, marks = cluster.settle(), cluster.marks()
    flood = 'for uid in 0 $(seq 2001 2005); do $0 -c "$1" $uid & done'
    change = "coroctl conf set service_restarts 4 --yes; code=$?; wait; exit $code"
    done = cluster.lab.ask(master, "sh", "-c", f"{flood}; {change}", PYTHON, FLOOD, timeout_s=120)
    assert (done.returncode, "Traceback" in done.stderr) == (0, False), done.stderr
    assert cluster.lines(master, "realtime-paused", since=marks) == []
