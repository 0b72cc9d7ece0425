"""The service watch, while somebody else stops and starts the units of a real systemd."""

from __future__ import annotations

import asyncio
import socket
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from coroctl.daemon.service import guard, service_watch
from coroctl.daemon.service.service_set import ServiceSet
from coroctl.daemon.vip.closures import Closures
from coroctl.decision.events import ServiceLost
from coroctl.model import VirtualIp
from tests.daemon.master_configs import changed, master_config
from tests.on_node.daemon.units import SLEEP, systemctl, until

UNIT = "t-a.service"
OTHER = "t-b.service"
PORT = 1599
HOLD_START = Path("/run/systemd/system/t-hold-start")
HOLD_STOP = Path("/run/systemd/system/t-hold-stop")
SERVER = f"""
import os, signal, socket, sys, time
def hold(path):
    while os.path.exists(path):
        time.sleep(0.05)
hold("{HOLD_START}")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with socket.create_server(("127.0.0.1", {PORT})):
    if sys.argv[1] == "forking" and os.fork():
        os._exit(0)
    if sys.argv[1] == "notify":
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
    signal.sigwait([signal.SIGTERM])
hold("{HOLD_STOP}")
sys.exit(int(sys.argv[2]))
"""


@pytest.fixture(autouse=True)
def _impatient(monkeypatch):
    """An interruption is named only after the patience for a failing check has run out."""
    monkeypatch.setattr(service_watch, "PATIENCE_S", 0.5)
    monkeypatch.setattr(service_watch, "BRIEF_S", 1)


def server(kind="simple", exit_code=0, more=""):
    command = f"{sys.executable} -IS /run/systemd/system/t-server.py {kind} {exit_code}"
    unit = f"[Unit]\nStartLimitIntervalSec=0\n[Service]\nType={kind}\nExecStart={command}\nExecReload=true\n{more}\n"
    return {"t-server.py": SERVER, UNIT: unit}


@asynccontextmanager
async def watched(units, files, listed=UNIT, **keys):
    """Start the service. Yield its watch once that has seen it run, and the list of the failures that it reports."""
    units.owner.lease_s = 600
    service = await units.service(listed, files)
    await service.start(0, 60)
    config = master_config((VirtualIp("127.0.0.1", 32, "lo"),), listed, ports=(PORT,), service_check_interval_ms=100)
    await service_watch.check_started(service, config)
    lost = []

    def post(event):
        if isinstance(event, ServiceLost):
            lost.append(event)

    watch = service_watch.ServiceWatch(service, changed(config, **keys), post, Closures)
    watch.watch(on=True)
    try:
        await watch._members.refresh()
        yield watch, lost
    finally:
        watch.watch(on=False)


@pytest.mark.parametrize(
    ("verb", "kind", "fall"), [("restart", "simple", 1), ("try-restart", "notify", None), ("restart", "forking", None)]
)
async def test_a_slow_restart_is_no_failure(units, verb, kind, fall):
    async with watched(units, server(kind), service_check_fall=fall) as (watch, lost):
        systemctl("reload", UNIT)
        HOLD_START.touch()
        HOLD_STOP.touch()
        systemctl(verb, "--no-block", UNIT)
        await until(lambda: watch.interruption == f"{UNIT} is stopping")
        HOLD_STOP.unlink()
        await until(lambda: watch.interruption == f"{UNIT} {'was restarted' if kind == 'simple' else 'is starting'}")
        HOLD_START.unlink()
        await until(lambda: not watch.is_restarting)
        assert (lost, watch.interruption, watch.failing_since) == ([], "", 0)


@pytest.mark.parametrize("exit_code", [0, 143])
async def test_a_stop_may_be_followed_by_a_start(units, exit_code):
    async with watched(units, server(exit_code=exit_code)) as (watch, lost):
        systemctl("stop", UNIT)
        await until(lambda: lost or watch.interruption == f"{UNIT} was stopped")
        systemctl("start", UNIT)
        await until(lambda: not watch.is_restarting)
        assert not lost


@pytest.mark.parametrize("verb", ["restart", "stop"])
async def test_the_members_of_a_target_wait_for_each_other(units, verb):
    files = server("notify", more="[Unit]\nPartOf=t-app.target")
    files[OTHER] = f"[Unit]\nPartOf=t-app.target\nAfter={UNIT}\n{SLEEP}"
    files["t-app.target"] = f"[Unit]\nWants={UNIT} {OTHER}\n"
    async with watched(units, files, "t-app.target") as (watch, lost):
        HOLD_START.touch()
        systemctl(verb, "--no-block", "t-app.target")
        await until(lambda: lost or watch.interruption)
        systemctl("start", "--no-block", "t-app.target")
        await until(lambda: watch.interruption == f"{UNIT} is starting")
        HOLD_START.unlink()
        await until(lambda: not watch.is_restarting)
        assert not lost


@pytest.mark.parametrize(
    ("verb", "kind", "held", "why"),
    [
        ("restart", "simple", [HOLD_STOP], "did not stop within 2 s"),
        ("stop", "simple", [], "was stopped, and not started again within 2 s"),
        ("restart", "notify", [HOLD_START], "did not start within 3 s"),
        ("restart", "simple", [HOLD_START], f"was restarted, and did not answer within 3 s: port {PORT}"),
    ],
)
async def test_each_phase_has_its_limit(units, verb, kind, held, why):
    async with watched(units, server(kind), service_stop_s=2, service_start_s=3) as (_, lost):
        for path in held:
            path.touch()
        systemctl(verb, "--no-block", UNIT)
        await until(lambda: lost)
        assert lost[0].why.startswith(f"{UNIT} {why}")
        assert lost[0].hung is (HOLD_STOP in held)


async def test_endless_restarts_that_never_answer_are_a_failure(units):
    async with watched(units, server(), service_stop_s=2, service_start_s=3) as (_, lost), asyncio.timeout(60):
        HOLD_START.touch()
        while not lost:
            await asyncio.to_thread(systemctl, "restart", UNIT)
        assert "times, and did not answer within 5 s" in lost[0].why


@pytest.mark.parametrize(
    ("signal", "more"),
    [("KILL", ""), ("TERM", ""), ("KILL", "Restart=always\nRestartSec=100"), ("KILL", "Restart=always\nRestartSec=0")],
    ids=["crash", "clean exit", "waits for its restart", "restarted at once"],
)
async def test_an_end_that_nobody_asked_systemd_for_gets_no_time(units, signal, more):
    async with watched(units, server(more=more), service_stop_s=3600, service_start_s=3600) as (_, lost):
        systemctl("kill", f"--signal={signal}", UNIT)
        await until(lambda: lost)
        assert lost[0].why.startswith(f"{UNIT} has ended")


@pytest.mark.parametrize("starter", ["t-a.socket", "t-app.target"])
async def test_a_crash_counts_although_another_unit_starts_the_member_again(units, starter):
    files = server(exit_code=143)
    has_socket = starter.endswith(".socket")
    files[starter] = "[Socket]\nListenStream=@t-a\n" if has_socket else f"[Unit]\nUpholds={UNIT}\n"
    async with watched(units, files, f"{starter} {UNIT}") as (watch, lost):
        systemctl("restart", UNIT)
        await watch._members.refresh()
        await until(lambda: not watch.is_restarting)
        assert not lost

        if has_socket:
            with socket.socket(socket.AF_UNIX) as client:
                client.connect("\0t-a")  # stays in the queue, since the server never accepts it
        crashed = systemctl("show", "--property=InvocationID", UNIT)
        systemctl("kill", "--signal=KILL", UNIT)
        while systemctl("show", "--property=InvocationID", UNIT) == crashed:  # The watch must not look meanwhile.
            continue
        await until(lambda: lost)
        assert lost[0].why == f"{UNIT} has ended (it failed, and systemd restarted it)"


async def test_a_restart_excuses_no_crash_of_another_member(units):
    async with watched(units, server() | {OTHER: SLEEP}, f"{UNIT} {OTHER}", service_stop_s=3600) as (watch, lost):
        systemctl("stop", UNIT)
        await until(lambda: watch.is_restarting)
        guard.kill_all([OTHER])
        await until(lambda: lost)
        assert lost[0].why == f"{OTHER} has ended (signal 9)"


async def test_the_end_of_a_pause_lets_a_member_finish_its_stop(units):
    async with watched(units, server() | {OTHER: SLEEP}, f"{UNIT} {OTHER}") as (watch, lost):
        watch.pause(on=True)
        systemctl("stop", OTHER)
        HOLD_STOP.touch()
        systemctl("stop", "--no-block", UNIT)
        watch.pause(on=False)
        await until(lambda: lost or watch.interruption == f"{UNIT} is stopping")
        assert not lost
        HOLD_STOP.unlink()
        await until(lambda: lost)
        assert lost[0].why.startswith(f"{OTHER} has ended")


async def test_a_restarted_daemon_takes_over_a_service_that_somebody_else_is_stopping(units):
    async with watched(units, server()) as (watch, _):
        HOLD_STOP.touch()
        systemctl("restart", "--no-block", UNIT)
        await until(lambda: watch.is_restarting)
    service = ServiceSet(UNIT, units.owner)
    assert not await service.resume()
    assert await service.resume(may_restart=True)
    await service.find_members()
    assert [member.name for member in await service.states()] == [UNIT]


async def test_a_restart_that_the_start_limit_refuses_gets_no_more_time(units):
    files = server(more="[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=1")
    async with watched(units, files, service_stop_s=3600, service_start_s=3600) as (_, lost):
        systemctl("restart", UNIT)
        await until(lambda: lost)
        assert lost[0].why.startswith(f"{UNIT} has ended (start-limit-hit")


async def test_a_start_that_fails_gets_no_more_time(units):
    files = server(more=f"ExecStartPre=test ! -e {HOLD_START}")
    async with watched(units, files, service_stop_s=3600, service_start_s=3600) as (watch, lost):
        systemctl("stop", UNIT)
        await until(lambda: watch.interruption)
        HOLD_START.touch()
        systemctl("start", UNIT)
        await until(lambda: lost)
        assert lost[0].why == f"{UNIT} has ended (exit-code, exit code 1 of ExecStartPre=)"
