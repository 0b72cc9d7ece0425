"""The manager as a unit of a real systemd: started under a lease, stopped, and killed whatever it is doing."""

from __future__ import annotations

import asyncio
import json
import subprocess
import time
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from coroctl.daemon.service.systemd_unit import ServiceError, SystemdUnit

from coroctl.daemon.clock import TooLate, now_us
from coroctl.daemon.service import guard, systemd_unit

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

UNIT = "coroctl-test.service"
FILE = Path("/run/systemd/system") / UNIT
RUN_FILE = Path(guard.FOLDER) / guard.RUN_FILE
SLEEP = "ExecStart=/bin/sleep 1000\n"
STUBBORN = "ExecStart=/bin/sh -c 'trap : TERM; while :; do sleep 1000; done'\n"
PATIENCE_MS = 30_000
QUICK_MS = 500
ALWAYS = "Restart=always\nRestartSec=0\nTimeoutStopSec=1\n"
"""Started again after a test has killed it, it may be stubborn for so long."""


def systemctl(*words: str) -> str:
    return subprocess.run(["systemctl", *words], check=False, capture_output=True, text=True, timeout=60).stdout.strip()


def lease(left_s: float, *, may_start: bool = True) -> None:
    """This node's lease, as the daemon writes it."""
    RUN_FILE.parent.mkdir(exist_ok=True)
    until = now_us() + int(left_s * 1e6)
    RUN_FILE.write_text(json.dumps({"lease_until": until, "guard_until": 0, "may_start": may_start}))


async def ready(service: str) -> SystemdUnit:
    """A manager of that kind, known to systemd, under a lease of a minute."""
    FILE.write_text(f"[Service]\n{service}")
    systemctl("daemon-reload")
    unit = SystemdUnit(UNIT)
    await unit.prepare()
    lease(60)
    return unit


def is_dead() -> bool:
    return systemctl("is-active", UNIT) in {"inactive", "failed"} and not guard.processes(UNIT)


@pytest.fixture(autouse=True)
def nothing_stays() -> Iterator[None]:
    yield
    guard.kill_group(UNIT)
    systemctl("stop", UNIT)
    FILE.unlink(missing_ok=True)
    for file in Path(f"{FILE}.d").glob("*"):
        file.unlink()
    Path(f"{FILE}.d").rmdir()
    RUN_FILE.unlink(missing_ok=True)
    systemctl("daemon-reload")
    systemctl("reset-failed", UNIT)


async def test_it_starts_and_stops() -> None:
    unit = await ready(SLEEP)
    assert not await unit.running()
    began = time.monotonic()
    await unit.start(now_us() + 60_000_000, 60)
    started = time.monotonic()
    assert await unit.running()
    assert len(guard.processes(UNIT)) == 1
    await unit.start(0, 60)
    await unit.stop(60)
    assert is_dead()
    await unit.stop(60)
    print(f"start {(started - began) * 1000:.0f} ms")


async def test_without_systemd_it_has_ended_only_if_no_start_was_permitted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    unit = await ready(SLEEP)
    permits: list[None] = []

    async def silent(*words: str, **_limit: object) -> tuple[int, str]:
        raise ServiceError(f"systemd does not answer: systemctl {words[0]}")

    await unit.kill(PATIENCE_MS)
    with monkeypatch.context() as hanging:
        hanging.setattr(systemd_unit, "_systemctl", silent)
        with pytest.raises(ServiceError, match="does not answer"):
            await unit.start(0, 60, lambda: permits.append(None))
        assert not permits
        await unit.kill(PATIENCE_MS)
        await unit.stop(60)
    await unit.start(0, 60, lambda: permits.append(None))
    assert len(permits) == 1
    guard.kill_group(UNIT)
    while guard.processes(UNIT):
        await asyncio.sleep(0)
    monkeypatch.setattr(systemd_unit, "_systemctl", silent)
    with pytest.raises(ServiceError, match="does not answer"):
        await unit.kill(PATIENCE_MS)


async def test_what_somebody_else_has_started_is_ended_too() -> None:
    unit = await ready(SLEEP)
    await unit.kill(PATIENCE_MS)
    systemctl("start", UNIT)
    await unit.kill(PATIENCE_MS)
    assert is_dead()


@pytest.mark.parametrize("left_s", [-0.001, -100])
async def test_without_a_lease_nobody_starts_it(left_s: float) -> None:
    unit = await ready(SLEEP)
    lease(left_s)
    with pytest.raises(ServiceError, match="refused"):
        await unit.start(0, 60)
    systemctl("start", UNIT)  # as an administrator, or a timer, or the boot
    assert is_dead()


async def test_a_lease_that_has_ended_is_refused_before_systemd_is_asked() -> None:
    unit = await ready(SLEEP)
    with pytest.raises(TooLate, match="the lease has ended"):
        await unit.start(now_us(), 10)
    assert is_dead()


async def test_restarted_by_systemd_it_asks_for_the_lease_again() -> None:
    unit = await ready(SLEEP + ALWAYS)
    await unit.start(0, 60)
    lease(-1)
    guard.kill_group(UNIT)
    while not is_dead():
        await asyncio.sleep(0)


async def test_kill_is_quick_and_final() -> None:
    unit = await ready(STUBBORN + ALWAYS)
    took_ms = 2.0 * QUICK_MS
    for _ in range(10):  # a busy machine makes some kills slow, not all
        await unit.start(0, 60)
        began = time.monotonic()
        await unit.kill(PATIENCE_MS)
        took_ms = min(took_ms, (time.monotonic() - began) * 1000)
        assert is_dead()
        if took_ms < QUICK_MS:
            break
    print(f"kill {took_ms:.0f} ms")
    assert took_ms < QUICK_MS
    await unit.kill(PATIENCE_MS)
    await unit.start(0, 60)
    assert await unit.running()


async def test_kill_ends_a_start_that_hangs() -> None:
    unit = await ready("Type=notify\nExecStart=/bin/sleep 1000\n")
    starting = asyncio.create_task(unit.start(0, 60))
    while not guard.processes(UNIT):
        await asyncio.sleep(0)
    await unit.kill(PATIENCE_MS)
    assert is_dead()
    with pytest.raises(ServiceError, match="did not start"):
        await starting


async def test_kill_ends_a_start_that_has_only_been_asked_for() -> None:
    unit = await ready(SLEEP)
    starting = asyncio.create_task(unit.start(0, 60))
    await asyncio.sleep(0)
    await unit.kill(PATIENCE_MS)
    assert is_dead()
    with pytest.raises(ServiceError):
        await starting
    assert is_dead()


class Slow(SystemdUnit):
    """Its start looks at the unit for as long as it is told to."""

    def __init__(self) -> None:
        super().__init__(UNIT)
        self.looks, self.has_looked = asyncio.Event(), asyncio.Event()

    async def _clear_the_way(self) -> None:
        await super()._clear_the_way()
        self.looks.set()
        await self.has_looked.wait()


@pytest.mark.parametrize("end", [lambda unit: unit.stop(5), lambda unit: unit.kill(5000)])
async def test_an_end_wins_over_a_start_that_still_looks_at_the_unit(
    end: Callable[[SystemdUnit], Awaitable[None]],
) -> None:
    await ready(SLEEP)
    unit = Slow()
    starting = asyncio.create_task(unit.start(0, 10))
    await unit.looks.wait()
    await end(unit)
    unit.has_looked.set()
    with pytest.raises(ServiceError, match="it was to be stopped meanwhile"):
        await starting
    assert is_dead()


async def test_a_coordinator_has_a_lease_and_starts_nothing() -> None:
    unit = await ready(SLEEP)
    lease(60, may_start=False)
    with pytest.raises(ServiceError, match="refused"):
        await unit.start(0, 10)
    assert is_dead()


async def test_kill_ends_a_stop_that_hangs() -> None:
    unit = await ready(STUBBORN + "TimeoutStopSec=1000\nExecStop=/bin/sleep 1000\nExecStopPost=/bin/sleep 1000\n")
    await unit.start(0, 60)
    stopping = asyncio.create_task(unit.stop(60))
    while len(guard.processes(UNIT)) < 3:
        await asyncio.sleep(0)
    await unit.kill(PATIENCE_MS)
    assert is_dead()
    await stopping


async def test_a_stop_that_takes_too_long_says_what_is_left() -> None:
    unit = await ready(STUBBORN + "TimeoutStopSec=1000\n")
    await unit.start(0, 60)
    with pytest.raises(ServiceError, match=r"has not ended in 0\.3 s; processes left: \d"):
        await unit.stop(0.3)
    await unit.kill(PATIENCE_MS)


@pytest.mark.parametrize(
    ("service", "timeout_s", "reason"),
    [
        ("Type=notify\nExecStart=/bin/sleep 1000\n", 0.5, "did not start within 0.5 s"),
        ("Type=oneshot\nExecStart=/bin/sh -c 'exit 7'\n", 60, "exit-code, exit code 7"),
    ],
)
async def test_a_start_that_fails_says_why(service: str, timeout_s: float, reason: str) -> None:
    unit = await ready(service)
    with pytest.raises(ServiceError, match=reason):
        await unit.start(0, timeout_s)
    await unit.kill(PATIENCE_MS)


async def test_killed_often_it_may_still_start() -> None:
    unit = await ready(SLEEP + "[Unit]\nStartLimitIntervalSec=1000\nStartLimitBurst=2\n")
    for _ in range(4):
        await unit.start(0, 60)
        await unit.kill(PATIENCE_MS)


async def test_a_unit_that_does_not_exist() -> None:
    FILE.parent.joinpath(f"{UNIT}.d").mkdir(exist_ok=True)
    unit = SystemdUnit("coroctl-no-such.service")
    await unit.kill(PATIENCE_MS)
    await unit.stop(2)
    assert not await unit.running()
    with pytest.raises(ServiceError, match="not-found"):
        await unit.start(0, 5)
    assert await unit.preflight() == ("coroctl-no-such.service cannot be started here: not-found",)


async def test_preflight_says_what_is_wrong_with_the_unit() -> None:
    unit = await ready(SLEEP)
    assert await unit.preflight() == ()
    bad = SLEEP + "PrivateTmp=yes\nKillMode=process\nSendSIGKILL=no\n[Install]\nWantedBy=coroctl-lab.target\n"
    unit = await ready(bad)
    systemctl("enable", "--runtime", UNIT)
    found = "\n".join(await unit.preflight())
    systemctl("disable", "--runtime", UNIT)
    for word in ("enabled at boot", "PrivateTmp=yes", "KillMode=process", "SendSIGKILL=no"):
        assert word in found


async def test_prepared_once_and_undone() -> None:
    unit = await ready(SLEEP)
    assert "may-start" in systemctl("show", "-P", "ExecCondition", UNIT)
    mark = systemctl("show", "-P", "UnitsLoadFinishTimestampMonotonic")
    await unit.prepare()
    assert systemctl("show", "-P", "UnitsLoadFinishTimestampMonotonic") == mark, "systemd was reloaded for nothing"
    await unit.withdraw()
    assert systemctl("show", "-P", "ExecCondition", UNIT) == ""
    Path(f"{FILE}.d").mkdir()
