"""What of a master's steps needs no kernel and no systemd; the rest is shown by tests/lab."""

from __future__ import annotations

import asyncio
import threading
from typing import TYPE_CHECKING

from coroctl.daemon.service.systemd_unit import ServiceError, SystemdUnit

from coroctl.daemon import master_resources, master_steps
from coroctl.daemon.master_steps import Master
from coroctl.daemon.node_config import MasterConfig
from coroctl.daemon.service import systemd_unit
from coroctl.daemon.service.lock_files import SERVICE_LOCK
from coroctl.daemon.service.supervisors import GuardLink
from coroctl.daemon.worker_thread import Tasks
from coroctl.decision.actions import Step
from coroctl.decision.state import RoleChange

if TYPE_CHECKING:
    from pathlib import Path

    import pytest

    from coroctl.daemon.event_log.entries import Level, Value
    from coroctl.decision.events import Event

DEADLINE_S = 100
MANY = 64
"""More than the loop has threads."""


def unheard(level: Level, name: str, **details: Value) -> None:
    """Nobody reads it."""


def unposted(event: Event) -> None:
    """There is no core."""
    raise AssertionError(event)


async def unasked(step: Step) -> None:
    """No machines here."""
    raise AssertionError(step)


async def test_lock_files_do_not_wait_for_a_disk_that_hangs_elsewhere(tmp_path: Path) -> None:
    config = MasterConfig("", 32, "", "", 30, 30, 500, (), str(tmp_path), "")
    guard = GuardLink(tmp_path / "guard")
    master = Master(config, unposted, tmp_path / "run.json", guard, unheard, unasked, Tasks())
    thaws = threading.Event()
    hanging = [asyncio.ensure_future(asyncio.to_thread(thaws.wait, DEADLINE_S)) for _ in range(MANY)]
    try:
        await asyncio.wait_for(master.carry_out(Step.LOCK, 0), DEADLINE_S / 2)
        assert (tmp_path / SERVICE_LOCK).is_file()
    finally:
        thaws.set()
        await asyncio.gather(*hanging)
        guard.close()


async def test_a_configuration_that_is_taken_back_is_never_used(tmp_path: Path) -> None:
    first, second = (MasterConfig("", 32, "", "", 30, 30, 500, (), str(tmp_path / name), "") for name in "ab")
    guard, tasks = GuardLink(tmp_path / "guard"), Tasks()
    master = Master(first, unposted, tmp_path / "run.json", guard, unheard, unasked, tasks)
    master.configure(second)
    master.stepped(RoleChange(serving=True, has_resources=True))
    assert master.resources.config == first
    master.configure(first)
    master.stepped(RoleChange())
    assert master.resources.config == first
    master.configure(second)
    master.stepped(RoleChange())
    assert master.resources.config == second
    await tasks.close()
    guard.close()


async def test_new_checks_count_at_once_unless_they_are_for_another_service(tmp_path: Path) -> None:
    first = MasterConfig("", 32, "", "a.service", 30, 30, 500, (), str(tmp_path), "")
    checked = first._replace(ports=(80,), service_check="/bin/true", service_stop_s=5)
    guard = GuardLink(tmp_path / "guard")
    master = Master(first, unposted, tmp_path / "run.json", guard, unheard, unasked, Tasks())
    master.configure(checked._replace(service="b.service"))
    assert master.resources.config == first
    master.configure(checked._replace(lock_dir="/elsewhere"))
    assert master.resources.config == checked
    guard.close()


async def test_a_new_configuration_needs_systemd_only_for_a_new_unit_and_waits_for_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[str] = []
    warnings: list[Value] = []
    prepared = asyncio.Event()

    async def answers_the_third_time(service: SystemdUnit, _note: object) -> None:
        asked.append(service.unit)
        if len(asked) < 3:
            raise ServiceError("systemd does not answer")
        prepared.set()

    def note(level: Level, name: str, **details: Value) -> None:
        warnings.append(details["text"])

    monkeypatch.setattr(master_resources, "prepare", answers_the_third_time)
    monkeypatch.setattr(master_steps, "PREPARE_AGAIN_S", 0)
    first = MasterConfig("", 32, "", "coroctl-a.service", 30, 30, 500, (), str(tmp_path), "")
    guard, tasks = GuardLink(tmp_path / "guard"), Tasks()
    master = Master(first, unposted, tmp_path / "run.json", guard, note, unasked, tasks)
    unit = master.resources.service
    master.configure(first._replace(lock_dir="/elsewhere"))
    master.stepped(RoleChange())
    await asyncio.gather(*tasks._tasks)
    assert (master.resources.config.lock_dir, master.resources.service, asked) == ("/elsewhere", unit, [])
    master.configure(first._replace(service="coroctl-b.service"))
    master.stepped(RoleChange())
    await asyncio.wait_for(prepared.wait(), DEADLINE_S)
    assert (asked, warnings) == (["coroctl-b.service"] * 3, ["systemd does not answer"])
    await tasks.close()
    guard.close()


async def test_a_former_unit_is_freed_although_the_first_reload_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[str] = []

    async def systemctl(*words: str, timeout_s: float | None) -> tuple[int, str]:
        calls.append(words[0])
        if len(calls) == 1:
            raise ServiceError(f"systemd does not answer within {timeout_s} s")
        return 0, ""

    monkeypatch.setattr(systemd_unit, "_systemctl", systemctl)
    monkeypatch.setattr(master_steps, "PREPARE_AGAIN_S", 0)
    drop_in = tmp_path / "a.service.d" / systemd_unit.DROP_IN
    drop_in.parent.mkdir()
    drop_in.touch()
    first = MasterConfig("", 32, "", "a.service", 30, 30, 500, (), str(tmp_path), "")
    guard, tasks = GuardLink(tmp_path / "guard"), Tasks()
    master = Master(first, unposted, tmp_path / "run.json", guard, lambda *_, **__: None, unasked, tasks)
    master.resources = master.resources._replace(service=SystemdUnit("a.service", tmp_path))
    master.configure(first._replace(service=""))
    master.stepped(RoleChange())
    await asyncio.gather(*tasks._tasks)
    guard.close()
    assert (calls, drop_in.parent.exists()) == (["daemon-reload"] * 2, False)
