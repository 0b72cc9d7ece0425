"""Asks the WAL archive itself whether it has a file, with the restore_command in the user's settings."""

from __future__ import annotations

import filecmp
import os
import re
import signal
import subprocess
from contextlib import suppress

from coroctl.recipes.postgresql import configuration, server
from coroctl.recipes.postgresql.instance import Instance, PostgresError

_LIMIT_S = 10
_NO_RESTARTPOINT = "0" * 24
"""A command may delete the files before this one, so it is lower than any name."""


def has_identical(instance: Instance, name: str) -> bool:
    """Return True only if the archive returns the content that this file has in pg_wal."""
    fetched = instance.state / "fetched"
    try:
        fetched.unlink(missing_ok=True)
        if template := configuration.users_setting(instance, "restore_command"):
            values = {"%f": name, "%p": str(fetched), "%r": _NO_RESTARTPOINT, "%%": "%"}
            command = re.sub("%[fpr%]", lambda found: values[found[0]], template)
            return _succeeds(instance, command) and filecmp.cmp(fetched, instance.wal / name, shallow=False)
    except (PostgresError, OSError, subprocess.TimeoutExpired) as error:
        print(f"restore_command cannot fetch {name}: {error}", flush=True)
    finally:
        fetched.unlink(missing_ok=True)
    return False


def _succeeds(instance: Instance, command: str) -> bool:
    """Run a command as the server would. One that hangs in the kernel is not waited for."""
    shell = subprocess.Popen(
        ["/bin/sh", "-c", command],
        cwd=instance.data,
        env=server.environment(instance),
        stdin=subprocess.DEVNULL,
        process_group=0,
    )
    try:
        return shell.wait(_LIMIT_S) == 0
    finally:
        if shell.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
