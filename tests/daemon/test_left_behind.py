"""When the alarm about leftover processes ends. Real ones: tests/lab/corolistener/services/test_checks.py."""

import asyncio
from types import SimpleNamespace

import pytest

from coroctl.daemon.programs import left_behind
from coroctl.daemon.programs.left_behind import HOLD_S, LeftBehind


@pytest.fixture
def program(tmp_path):
    (tmp_path / "check").touch()
    return tmp_path / "check"


@pytest.fixture
def later(monkeypatch):
    """Return a function that lets virtual time pass, and gives every finding a few looks."""
    now = 0

    async def at_once(_name, work):
        return work()

    async def advance(seconds):
        nonlocal now
        now += seconds
        for _ in range(3):
            await asyncio.sleep(0)

    monkeypatch.setattr(left_behind, "time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr(left_behind, "on_thread", at_once)
    monkeypatch.setattr(left_behind, "LOOK_S", 0)
    return advance


async def test_a_check_that_leaves_one_now_and_then_has_one_steady_alarm(program, later):
    found = LeftBehind()
    for left in (["nginx"], [], ["nginx", "sh"], []):
        found.ran("node_check", program, left)
        await later(HOLD_S * 0.4)
        assert found.texts == [f"nginx, started by node_check {program}"]
    await later(HOLD_S * 0.4)
    assert found.texts == []


async def test_it_ends_with_the_program(program, later):
    found = LeftBehind()
    found.ran("node_check", program, ["haproxy"])
    await later(0)
    program.unlink()
    await later(0)
    assert found.texts == []
