"""Keeps the node's own files in the data directory through a rewind or a copy (docs/internals/postgresql-rules.md)."""

from __future__ import annotations

import os
import re
import shutil
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.instance import Instance

_FOLDERS = re.compile(r"base|global|pg_\w+")
_LOGS = ("_log", "_logs")
_FILES = re.compile(
    r"PG_VERSION|postmaster\.(pid|opts)|(standby|recovery)\.signal|promote|logrotate|current_logfiles|backup_manifest"
    r"|(backup_label|tablespace_map)(\.old)?|coroctl-(archive\.json|recovery)"
)


def is_the_databases(path: Path) -> bool:
    """Return True if an entry of the data directory belongs to PostgreSQL or to the recipe."""
    names = _FILES if os.path.isfile(path) else _FOLDERS  # noqa: PTH113 - it must not raise PermissionError
    return bool(names.fullmatch(path.name)) and not path.name.endswith(_LOGS)


@contextmanager
def sheltered(instance: Instance) -> Iterator[None]:
    """Move the files out of pg_rewind's reach. The server must be down. After a crash, call `put_back`."""
    put_back(instance)
    try:
        _shelter(instance).mkdir()
        files.sync(instance.state)
        _move(_own(instance), _shelter(instance))
        yield
    finally:
        put_back(instance)


def put_back(instance: Instance) -> None:
    """Return any sheltered files to the data directory, in place of the master's."""
    if (shelter := _shelter(instance)).exists():
        instance.data.mkdir(exist_ok=True)
        _move(list(shelter.iterdir()), instance.data)
        shelter.rmdir()


def copy_into(instance: Instance, draft: Path) -> None:
    """Give the files to the data directory that will replace this node's. Unreadable ones stay behind."""
    put_back(instance)
    for path in _own(instance):
        if path != configuration.overrides(instance.data) or instance.is_same_database(draft):
            _copy(path, draft / path.name)
    files.sync(draft)


def _shelter(instance: Instance) -> Path:
    return instance.state / "own-files"


def _own(instance: Instance) -> list[Path]:
    found = instance.data.iterdir() if instance.data.exists() else ()
    return [path for path in found if not is_the_databases(path) and not _is_an_extensions(instance, path)]


def _is_an_extensions(instance: Instance, path: Path) -> bool:
    """Only a preloaded library can replay WAL into a directory of its own."""
    if not os.path.isdir(path) or path.name.endswith(_LOGS):  # noqa: PTH112
        return False
    libraries = instance.run("postgres", "-C", "shared_preload_libraries", "-D", instance.config_file.parent)
    return any(path.name.startswith(Path(one).stem) for one in re.findall(r'[^\s,"]+', libraries))


def _move(paths: list[Path], folder: Path) -> None:
    for path in paths:
        _remove(folder / path.name)
        path.rename(folder / path.name)
        files.sync(folder)
        files.sync(path.parent)


def _copy(path: Path, new: Path) -> None:
    if path.is_symlink():
        _remove(new)
        new.symlink_to(path.readlink())
    elif os.access(path, os.R_OK) and (path.is_file() or (path.is_dir() and os.access(path, os.X_OK))):
        _remove(new)
        if path.is_dir():
            new.mkdir()
            for child in path.iterdir():
                _copy(child, new / child.name)
        else:
            shutil.copyfile(path, new)
        if path.stat().st_uid == os.geteuid():  # PostgreSQL accepts a key with the mode 0640 only if root owns it.
            shutil.copystat(path, new)
        else:
            new.chmod(path.stat().st_mode & 0o700)
        files.sync(new)


def _remove(path: Path) -> None:
    if not path.is_symlink() and path.is_dir():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
