"""Lets PostgreSQL itself judge whether it would start with this node's present files, while the real server runs.

To print a computed setting, ``postgres -C`` goes through its start as far as the shared memory: it reads the settings,
checks them against each other, and loads the preloaded libraries and the TLS keys. It also locks the data directory, so
it gets a stand-in without the data.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from coroctl.recipes.postgresql import configuration, server
from coroctl.recipes.postgresql.instance import TOOL_ENVIRONMENT, Instance


def objection(instance: Instance, settings: dict[str, str] | None = None) -> str:
    """Return why the start would fail, or "". A failure is tried again: pg_control may have been read half written."""
    return (_try(instance) and _try(instance)) or _without_sockets(settings or _socket_settings(instance))


def _socket_settings(instance: Instance) -> dict[str, str]:
    return {name: configuration.declared(instance, name) for name in ("unix_socket_directories", "listen_addresses")}


def _without_sockets(settings: dict[str, str]) -> str:
    """The trial ends before the server opens its sockets. It needs all of their folders, and one of the addresses."""
    for folder in server.items(settings.get("unix_socket_directories", "")):
        if folder.startswith("/") and not os.access(folder, os.W_OK):
            return f"{folder} in unix_socket_directories is missing or not writable"
    if any(map(server.can_bind, server.items(settings.get("listen_addresses", "*")))):
        return ""
    return "listen_addresses has no local address"


def _is_kept_from_trial(path: Path) -> bool:
    """Return True for what the trial must not write to, which includes the directory of an extension such as pg_tde."""
    return path.name in ("base", "global", "postmaster.pid") or (path.name.startswith("pg_") and path.is_dir())


def _try(instance: Instance) -> str:
    with tempfile.TemporaryDirectory(prefix="trial-", dir=instance.runtime) as name:
        folder = Path(name)
        for path in instance.data.iterdir():  # postgresql.auto.conf, and the files that settings name by relative paths
            if not _is_kept_from_trial(path):
                (folder / path.name).symlink_to(path)
        (folder / "global").mkdir()
        shutil.copy(instance.data / "global/pg_control", folder / "global")
        settings = (f"--data_directory={folder}", "--log_destination=stderr", "--log_line_prefix=")
        options = configuration.options(instance, adjusted=False)
        command = instance.command("postgres", "-C", "shared_memory_size", *options, *settings)
        environment = {**TOOL_ENVIRONMENT, **configuration.debians(instance, "environment")}
        done = subprocess.run(
            command, env=environment, input="", capture_output=True, text=True, errors="replace", check=False
        )
    messages = [line.partition(":  ")[2] or line for line in done.stderr.replace(name, str(instance.data)).splitlines()]
    causes = [one for one in messages if not one.endswith("contains errors")]
    return ("; ".join(causes or messages) or f"postgres ends with code {done.returncode}") if done.returncode else ""
