"""Notices an edit of CloudIpDev or CloudMask, so that a standby is prepared with the new value before it takes over.

The master keeps the addresses that it has, also across a restart of the daemon.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from coroctl.daemon.cluster.state.runtime_file import read_facts, read_run
from coroctl.daemon.settings import manager_conf
from coroctl.daemon.system.clock import now_us
from coroctl.daemon.system.worker_thread import WorkerThread

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from coroctl.daemon.settings.node_config import MasterConfig

LOOK_S = 1.0
SETTLE_S = 0.1
"""A change counts when it is read again after this time: an editor empties the file before it writes it."""


async def watch(path_now: Callable[[], str | None], changed: Callable[[], object]) -> None:
    """Call `changed` after the first reading of a file, and after each edit of its two settings."""
    thread = WorkerThread("manager_conf")  # A file system that hangs must not occupy the loop's few threads.
    known = None
    try:
        while True:
            if (path := path_now()) and (found := await thread(manager_conf.read, path)) != known:
                await asyncio.sleep(SETTLE_S)
                if found == await thread(manager_conf.read, path):
                    known = found
                    changed()
            await asyncio.sleep(LOOK_S)
    finally:
        thread.end()


def at_start(config: MasterConfig, run_file: Path) -> MasterConfig:
    """Return the settings to start with. A restarted master keeps the mask and device that its addresses have.

    Otherwise it would remove them, and interrupt the service for an edit that is to count at the next takeover.
    """
    run = read_run(run_file)
    if not config.listener.manager_conf or run is None or run.lease_until <= now_us():
        return config
    held = config._replace(virtual_ips=read_facts(run_file).virtual_ips)
    return held if held.addresses == config.addresses else config
