"""The one way to start a program, with real children. A file lease makes an execve hang, as a slow disk does."""

from __future__ import annotations

import asyncio
import fcntl
import os
import shutil
import signal
import threading
from contextlib import aclosing
from pathlib import Path

import pytest

from coroctl.daemon.programs import child, running
from coroctl.daemon.programs.child import Child, Program, run_blocking
from coroctl.daemon.service import guard


def shell(script, **more):
    return Program(("sh", "-c", script), **more)


class SlowTouch:
    """A copy of touch(1) that cannot be read until `release`."""

    def __init__(self, folder):
        self.trace = folder / "ran"
        self.program = Program((shutil.copy("/usr/bin/touch", folder), str(self.trace)))
        self._file = Path(self.program.words[0]).open("rb")  # noqa: SIM115
        fcntl.fcntl(self._file, fcntl.F_SETSIG, signal.SIGURG)
        fcntl.fcntl(self._file, fcntl.F_SETLEASE, fcntl.F_WRLCK)

    async def hangs(self):
        while fcntl.fcntl(self._file, fcntl.F_GETLEASE) == fcntl.F_WRLCK:
            await running.run(Program(("true",)), 60)

    def release(self):
        """Let the program be read, and wait until every child has ended."""
        self._file.close()
        for thread in threading.enumerate():
            if thread.name == "child":
                thread.join(10)


@pytest.fixture
def slow(tmp_path):
    touch = SlowTouch(tmp_path)
    yield touch
    touch.release()


async def test_input_output_and_exit_code():
    given = b"x" * 1_000_000
    assert await running.run(shell("cat; echo no >&2; exit 3", given=given), 60) == (3, given, b"no\n")
    merged = shell("echo $A; echo b >&2; kill $$", environment={"A": "a"}, merged=True)
    assert run_blocking(merged, 60) == (-signal.SIGTERM, b"a\nb\n", b"")


@pytest.mark.parametrize(
    ("words", "why"),
    [(["no-such"], "No such file"), (["/no/such"], "No such file"), (["/etc"], "denied"), (["true", "\0"], "null")],
)
async def test_a_program_that_cannot_be_started(words, why):
    with pytest.raises(OSError, match=why):
        await running.run(Program(words), 60)
    with pytest.raises(OSError, match=why):
        await anext(running.lines(Program(words)))


@pytest.mark.needs("ps")
@pytest.mark.parametrize("old_library", [False, True])
def test_a_child_inherits_the_session_but_no_descriptor_and_no_ignored_signal(old_library, monkeypatch):
    if old_library:
        monkeypatch.setattr(child._libc, "posix_spawn_file_actions_addclosefrom_np", lambda *_: os.missing)
    with Path(os.devnull).open() as file:
        os.set_inheritable(file.fileno(), True)
        code, output, _ = run_blocking(shell("ls /proc/$$/fd; ps -o sid= $$; kill -PIPE $$"), 60)
    assert (code, list(map(int, output.split()))) == (-signal.SIGPIPE, [0, 1, 2, os.getsid(0)])


async def test_a_stream_ends_its_program():
    async with aclosing(running.lines(shell("echo $$; exec tail -f /dev/null"))) as lines:
        pid = int(await anext(lines))
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
    assert [line async for line in running.lines(shell("printf 'a\\nb\\nhalf'"))] == [b"a", b"b"]


async def test_a_slow_start_holds_up_neither_the_loop_nor_other_programs_nor_a_descriptor(slow):
    ours, theirs = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    task = asyncio.create_task(running.run(slow.program, None))
    await slow.hangs()
    os.close(theirs)
    assert os.read(ours, 1) == b""
    os.close(ours)
    assert (await running.run(shell("echo other"), 60)).output == b"other\n"
    assert not task.done()
    slow.release()
    assert (await task).code == 0
    assert slow.trace.exists()


async def test_a_cancelled_start_never_runs(slow):
    task = asyncio.create_task(running.run(slow.program, None))
    await slow.hangs()
    while task.cancel():
        await asyncio.wait({task}, timeout=0)
    slow.release()
    assert task.cancelled()
    assert not slow.trace.exists()


@pytest.mark.parametrize("timeout_s", [0, 0.0003, 0.001, 0.1])
async def test_a_start_that_has_timed_out_never_runs(slow, timeout_s):
    with pytest.raises(TimeoutError):
        await running.run(slow.program, timeout_s)
    with pytest.raises(TimeoutError):
        run_blocking(slow.program, timeout_s)
    slow.release()
    assert not slow.trace.exists()


async def test_the_caller_waits_if_the_kernel_does_not_name_the_starting_child(slow, monkeypatch):
    monkeypatch.setattr(Child, "_starting", lambda _: Path("/proc/self/no-children").read_text())
    monkeypatch.setattr(running, "END_S", 0)
    task = asyncio.create_task(running.run(slow.program, None))
    await slow.hangs()
    task.cancel()
    assert not (await asyncio.wait({task}, timeout=0.1))[0]
    slow.release()
    await asyncio.wait({task})
    assert task.cancelled()


def test_the_guard_keeps_killing_while_a_start_hangs(slow):
    ran_before = []

    def units():
        ran_before.append(slow.trace.exists())
        slow.release()
        return []

    guard._run(slow.program.words, float("inf"), units)
    assert ran_before == [False]
