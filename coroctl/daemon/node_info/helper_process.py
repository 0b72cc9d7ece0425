"""Runs processes that read for the daemon (coroctl.workers), one per request, and yields their lines.

Their number is limited, and none outlives its request. Knows nothing of what the lines contain.
"""

from __future__ import annotations

import asyncio
import os
import signal
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.errors import CoroctlError
from coroctl.interpreter import command

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

LINE_MAX = 64 * 1024
SILENCE_S = 15.0
"""Seconds without output after which a process counts as hung; a working one writes every few seconds."""
END_S = 2.0
"""Seconds to wait for the end of a killed process."""


class ReaderError(CoroctlError):
    """A reading process cannot be started, or has broken off."""


class Places:
    def __init__(self, most: int) -> None:
        self._most = most
        self._taken = 0

    def __enter__(self) -> None:
        if self._taken >= self._most:
            raise ReaderError(f"{self._most} readers are already running on this node: try again later")
        self._taken += 1

    def __exit__(self, *_: object) -> None:
        self._taken -= 1


async def read_by(module: str, argument: str, silence_s: float) -> AsyncGenerator[bytes, None]:
    """Run the module, and yield its output lines without line ends. Raises ReaderError if it is silent for too long."""
    try:
        process = await asyncio.create_subprocess_exec(
            *command(module, argument),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.DEVNULL,
            limit=LINE_MAX,
        )
    except OSError as error:
        raise ReaderError(f"no process can be started to read it: {error.strerror}") from None
    assert process.stdout is not None
    try:
        while True:
            async with asyncio.timeout(silence_s):
                line = await process.stdout.readline()
            if not line.endswith(b"\n"):
                return
            yield line[:-1]
    except TimeoutError:
        raise ReaderError(f"the reader has returned nothing for {silence_s:g} s") from None
    except ValueError:
        raise ReaderError("the reader's output is malformed") from None
    finally:
        await end_process(process)


async def end_process(process: asyncio.subprocess.Process) -> None:
    """Kill a process and wait for its end, even if cancelled; but not for long, as it may hang in the kernel."""
    with suppress(ProcessLookupError):
        if process.returncode is None:  # `process.kill` may reap it, about which asyncio then warns in the journal.
            os.kill(process.pid, signal.SIGKILL)
    ending = asyncio.ensure_future(process.communicate())
    try:
        await asyncio.wait({ending}, timeout=END_S)
    except asyncio.CancelledError:
        await asyncio.wait({ending}, timeout=END_S)
        raise
    finally:
        ending.cancel()
