"""A cluster's life on real kernels: the last release sets it up, it is upgraded, and then it meets each fault.

The firewall follows docs/guide/requirements.md. docs/reference/platforms.md tells users what these tests show.
"""

from __future__ import annotations

import re
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from coroctl import __version__
from tests.compat import LAST_RELEASE, version_of
from tests.guests.cluster import LEASE_MS, Cluster, status
from tests.guests.guest import PATIENCE_S, wait
from tests.guests.judge import ADDRESS, SERVICE, Judge, overlaps
from tests.lab.installing.test_rolling_upgrade import package_of
from tests.lab.setting_up import packages
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="guests"), pytest.mark.timeout(5400)]

PIDS = "systemctl show -P MainPID corosync corolistener corolistener-guard"
GUARD_KILLS = "journalctl -b -u corolistener-guard | grep -c 'killed: [1-9][0-9]* of corolistener.service' || true"
"""Prints how often the guard has killed the daemon since the boot."""
RUNNING_VERSION = (
    "python3 -c 'from coroctl.sources.corolistener.client import Client; print(Client().snapshot(60)[\"program\"])'"
)
BOOT = "cat /proc/sys/kernel/random/boot_id"
HANG = "systemctl service-watchdogs no; systemctl kill -s STOP --kill-whom=main"
"""Stops the units that follow, in such a way that systemd does not come to their rescue."""
NO_RESTART = """
    mkdir -p /run/systemd/system/corolistener.service.d
    printf '[Service]\\nRestart=no\\n' >/run/systemd/system/corolistener.service.d/no-restart.conf
    systemctl daemon-reload
"""
"""Until the next boot. The guard kills a hung master's daemon, and a new one that is quorate may feed the watchdog."""


@pytest.fixture(scope="module")
def upgraded():
    """The cluster, and the nodes that served in turn during its upgrade."""
    with ExitStack() as stack, ExitStack() as before_power_off:
        folder = Path(stack.enter_context(TemporaryDirectory(prefix="guests-")))
        (folder / LAST_RELEASE).mkdir()
        former = package_of(LAST_RELEASE, folder / LAST_RELEASE)
        present = packages.deb()
        cluster = Cluster(stack, folder)
        before_power_off.callback(cluster.describe)
        cluster.prepare()
        with Judge(cluster.network, exclusive=[ADDRESS]):  # Until the set-up stops it, nginx runs everywhere.
            cluster.set_up(former)
        assert cluster.on_all("coroctl --version") == [f"coroctl {version_of(LAST_RELEASE)}"] * 3
        with Judge(cluster.network) as judge:
            cluster.upgrade(present)
            cluster.wait_healthy()
        yield cluster, judge.servers()


@pytest.fixture
def cluster(upgraded):
    return upgraded[0]


@contextmanager
def fault(cluster, failovers, **options):
    """Provide the master and a judge. In the end all nodes must be healthy, after that many changes of master."""
    with Judge(cluster.network, **options) as judge:
        yield cluster.wait_served(), judge
        cluster.wait_healthy()
    assert len(judge.servers()) == 1 + failovers
    assert judge.servers(SERVICE)[-1] == judge.servers()[-1]


def wait_leases(judge, count=3):
    """Wait until the virtual IP has answered for longer than a lease could last without renewal."""
    end = time.monotonic() + count * LEASE_MS / 1000
    wait(lambda: any(answer.at > end for answer in judge.answers[ADDRESS][-1:]), "further answers")


def wait_oom_kills(guest, count):
    start = len(guest.console)
    wait(lambda: guest.console.count("Out of memory: Killed", start) >= count, "the OOM killer")


def test_the_upgrade_has_caused_one_switchover(upgraded):
    cluster, servers = upgraded
    assert len(servers) == 2
    assert cluster.on_all(RUNNING_VERSION) == [__version__] * 3
    assert [status(guest)["mastership"]["dead_man"] for guest in cluster.guests] == ["nftables"] * 3


def test_a_power_cut(cluster):
    with fault(cluster, failovers=1) as (master, _):
        master.run("echo only in the page cache >/root/unflushed")
        master.cut_power()
        cluster.wait_served(cluster.others(master))
        master.power_on()
    assert master.attempt("test -s /root/unflushed").returncode == 1


def test_a_kernel_panic(cluster):
    with fault(cluster, failovers=1) as (master, _):
        master.start("sysctl kernel.panic=5; echo c >/proc/sysrq-trigger")
        cluster.wait_served(cluster.others(master))
    assert "Kernel panic" in master.console


def test_the_watchdog_resets_a_master_whose_daemon_hangs(cluster):
    """It does so within the time for which the other nodes would wait before they took over a shared disk."""
    cluster.set_and_restart(watchdog_device="/dev/watchdog", fencing="watchdog")
    with fault(cluster, failovers=1) as (master, _):
        boot = master.run(BOOT)
        promised_ms = int(re.findall(r"resets_within_ms=(\d+)", master.run("journalctl -b -u corolistener"))[-1])
        master.run(NO_RESTART)
        with master.monitor() as events:
            hung = time.time()
            master.run(f"{HANG} corolistener")
            reset = next(event for event in events if event["event"] == "WATCHDOG")["timestamp"]["seconds"] + 1
        must_hold(reset - hung < promised_ms / 1000, f"reset after {reset - hung} s, but promised in {promised_ms} ms")
        cluster.wait_served(cluster.others(master))
    assert master.run(BOOT) != boot
    cluster.set_and_restart(fencing="agent", watchdog_device="--default")


def test_a_paused_master_is_powered_off_before_the_next_one_answers(cluster):
    def failed_fences(master):
        logs = (guest.run("cat /var/log/corolistener.log") for guest in cluster.others(master))
        return sum(log.count(" fencing-failed ") for log in logs)

    cluster.set(takeover_waits="fence")
    with fault(cluster, failovers=1) as (master, judge):
        earlier = failed_fences(master)
        with master.without_bmc():
            master.hypervisor("stop")
            wait(lambda: failed_fences(master) >= earlier + 3, "the fence agent to fail three times")
            servers = {*judge.servers(), *judge.servers(SERVICE)}
            must_hold(servers == {master.name}, f"{servers} have answered, although {master} could still resume")
        cluster.wait_served(cluster.others(master))
        must_hold(not master.has_power, f"{master} was replaced, but could still resume")
        master.power_on()
    cluster.set(takeover_waits="off")


def test_without_that_fence_the_judge_sees_a_resumed_master_answer(cluster):
    """The manual warns of this overlap. It also shows that the judge of the other tests is not blind."""
    with Judge(cluster.network, exclusive=[]) as judge:
        master = cluster.wait_served()
        with cluster.network.partition(master.name):  # A queued heartbeat would end the overlap almost at once.
            master.hypervisor("stop")
            successor = cluster.wait_served(cluster.others(master))
            master.hypervisor("cont")
            wait(lambda: master.attempt("pidof nginx").returncode == 1, "the lease to expire")
    assert overlaps(judge.answers[ADDRESS])
    assert overlaps(judge.answers[SERVICE])
    with fault(cluster, failovers=0):
        cluster.wait_served([successor])


def test_a_step_of_the_clock_ends_no_lease(cluster):
    with fault(cluster, failovers=0) as (master, judge):
        pids = cluster.on_all(PIDS)
        for hours in (1, -2, 1):
            master.step_clock(hours)
            cluster.others(master)[0].step_clock(-hours)
            wait_leases(judge)
        assert judge.longest_silence_s() < LEASE_MS / 2000
    assert cluster.on_all(PIDS) == pids


def test_the_kernel_alone_ends_a_lease_even_if_the_clock_steps_back(cluster):
    """Both the daemon and the guard hang, so the service runs on, as the manual says."""
    units = "corolistener corolistener-guard"
    with fault(cluster, failovers=1, exclusive=[ADDRESS]) as (master, judge):
        master.step_clock(-1, after=f"{HANG} {units}")
        stepped = time.monotonic()
        cluster.wait_served(cluster.others(master))
        assert master.name in {node for at, node in judge.answers[ADDRESS] if at > stepped}, "the step came too late"
        wait_leases(judge, 1)
        assert overlaps(judge.answers[SERVICE]), "a process on the former master was still able to act"
        master.run(f"systemctl kill -s CONT {units}; systemctl service-watchdogs yes")
        master.step_clock(1)


def test_memory_pressure(cluster):
    """The master keeps its lease while it thrashes on a slow disk, and stops in time when it is cut off as well."""
    hog = "systemd-run -u hog -p OOMPolicy=continue sh -c 'while :; do tail /dev/zero; done'"
    limits = dict.fromkeys(("bps", "bps_rd", "bps_wr", "iops_rd", "iops_wr"), 0)
    with fault(cluster, failovers=1) as (master, judge):
        corosync, daemon, guard = master.run(PIDS).split()
        kills_before = master.run(GUARD_KILLS)
        master.hypervisor("block_set_io_throttle", device="disk", iops=100, **limits)
        master.start(hog)
        wait_oom_kills(master, 5)
        wait_leases(judge)
        assert judge.servers() == [master.name]
        with cluster.network.partition(master.name):
            cluster.wait_served(cluster.others(master))
            wait_oom_kills(master, 2)
        master.hypervisor("block_set_io_throttle", device="disk", iops=0, **limits)
        master.run("systemctl stop hog")
    if master.run(GUARD_KILLS) != kills_before:  # The daemon had not cleaned up by the end of its lease.
        daemon = master.run("systemctl show -P MainPID corolistener")
    assert master.run(PIDS).split() == [corosync, daemon, guard]
    assert set(re.findall(r"Killed process \d+ \((.*?)\)", master.console)) == {"tail"}


def test_an_upgrade_of_libc_with_needrestart(cluster):
    """All nodes upgrade at once and restart what they can, as with unattended upgrades."""
    upgrade = "DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get install -qy --reinstall libc6 libc-bin 2>&1"
    # needrestart restarts nginx among other units. Under emulation, that can exceed the default limits.
    cluster.set(service_start_s=PATIENCE_S, service_stop_s=PATIENCE_S)
    with fault(cluster, failovers=0):
        pids = cluster.on_all(PIDS)
        for output in cluster.on_all(upgrade):
            restarted, _, deferred = output.partition("Service restarts being deferred")
            assert "Restarting services" in restarted
            assert {"corosync.service", "corolistener.service", "corolistener-guard.service"} <= set(deferred.split())
    assert cluster.on_all(PIDS) == pids


def test_a_cold_start_of_all_three(cluster):
    """A change that was acknowledged just before the power failed is kept, and no term is used again."""
    with Judge(cluster.network):
        former = cluster.wait_served()
        term = status(former)["mastership"]["lease"]["term"]
        cluster.set(service_start_s=123)
        for guest in cluster.guests:
            guest.cut_power()
        # If all boot at once, the emulated systemd answers too late for a promotion, and that node is the last resort.
        for guest in (former, *cluster.others(former)):
            guest.power_on()
            guest.wait_booted()
        master = cluster.wait_healthy()
    must_hold(status(master)["mastership"]["lease"]["term"] > term, f"term {term} was forgotten")
    files = cluster.on_all("cat /etc/corosync/corosync.conf")
    must_hold(all("service_start_s: 123" in file for file in files), "an acknowledged change is lost")
