"""Keeps the node's own files in the data directory through a rewind or a copy (docs/internals/postgresql-rules.md)."""

from __future__ import annotations

import os
import re
import shutil
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files, server

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.instance import Instance

_FOLDERS = re.compile(
    r"base|global|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans"
    r"|tblspc|twophase|wal|xact)"
)
_KNOWN_VERSIONS = ("15", "16", "17", "18")
_LOGS = ("_log", "_logs")
_FILES = re.compile(
    r"PG_VERSION|postmaster\.(pid|opts)|(standby|recovery)\.signal|promote|logrotate|current_logfiles|backup_manifest"
    r"|(backup_label|tablespace_map)(\.old)?|coroctl-(archive\.json|recovery)"
)


def belongs_to_postgresql(path: Path) -> bool:
    """Return True if an entry of the data directory belongs to PostgreSQL or to the recipe."""
    names = _FILES if os.path.isfile(path) else _FOLDERS  # noqa: PTH113 - it must not raise PermissionError
    return bool(names.fullmatch(path.name))


@contextmanager
def sheltered(instance: Instance) -> Iterator[None]:
    """Move the files out of pg_rewind's reach. The server must be down. After a crash, call `put_back`."""
    put_back(instance)
    own, prefixes, aside = _own(instance), _prefixes(instance), files.dated(instance.data, "rewound")
    doubtful = returning = {path.name for path in own if _is_doubtful(path, prefixes)}
    try:
        _move([path for path in own if path.name in doubtful], aside)
        _move([path for path in own if path.name not in doubtful], _shelter(instance))
        yield
        returning = {name for name in doubtful if not _gives_way(name, prefixes, instance.data)}
    finally:
        put_back(instance)
        _move([path for path in aside.glob("*") if path.name in returning], instance.data)
        with suppress(OSError):
            aside.rmdir()


def put_back(instance: Instance) -> None:
    """Return the files to the data directory, in place of the master's, wherever a rewind or a copy has left them."""
    files.end_exchange(instance.data)
    if (shelter := _shelter(instance)).exists():
        _move(list(shelter.iterdir()), instance.data)
        shelter.rmdir()


def copy_into(instance: Instance, draft: Path) -> None:
    """Give the files to the data directory that will replace this node's. Unreadable ones stay behind."""
    put_back(instance)
    prefixes = _prefixes(instance)
    for path in _own(instance):
        if _is_doubtful(path, prefixes) and _gives_way(path.name, prefixes, draft):
            continue
        if path != configuration.overrides(instance.data) or instance.is_same_database(draft):
            _copy(path, draft / path.name)
    files.sync(draft)


def _shelter(instance: Instance) -> Path:
    return instance.state / "own-files"


def _own(instance: Instance) -> list[Path]:
    found = instance.data.iterdir() if instance.data.exists() else ()
    return [path for path in found if not belongs_to_postgresql(path)]


def _prefixes(instance: Instance) -> tuple[str, ...]:
    """Only a preloaded library or a later PostgreSQL can replay WAL into a directory that is not known here."""
    if not any(map(os.path.isdir, _own(instance))):
        return ()
    libraries = server.items(configuration.users_setting(instance, "shared_preload_libraries"))
    names = tuple(prefix + Path(one).stem for one in libraries for prefix in ("", "pg_"))
    return names if files.read(instance.data / "PG_VERSION").strip() in _KNOWN_VERSIONS else (*names, "pg_")


def _is_doubtful(path: Path, prefixes: tuple[str, ...]) -> bool:
    return path.name.startswith(prefixes) and not path.name.endswith(_LOGS) and os.path.isdir(path)  # noqa: PTH112


def _gives_way(name: str, prefixes: tuple[str, ...], masters: Path) -> bool:
    return name in prefixes or os.path.lexists(masters / name)


def _move(paths: list[Path], folder: Path) -> None:
    for path in paths:
        folder.mkdir(0o700, exist_ok=True)
        files.sync(folder.parent)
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
        elif not _link(path, new):
            shutil.copyfile(path, new)
        if path.stat().st_uid == os.geteuid():  # PostgreSQL accepts a key with the mode 0640 only if root owns it.
            shutil.copystat(path, new)
        else:
            new.chmod(path.stat().st_mode & 0o700)
        files.sync(new)


def _link(path: Path, new: Path) -> bool:
    """Try to give a file of postgres a second name, which takes neither room nor time."""
    with suppress(OSError):
        if path.stat().st_uid == os.geteuid():
            new.hardlink_to(path)
    return new.exists()


def _remove(path: Path) -> None:
    if not path.is_symlink() and path.is_dir():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
