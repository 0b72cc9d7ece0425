"""Finds the files on which pg_rewind or pg_basebackup would fail, with this node at either end, and measures the data.

A turn examines all directories and links, what it has objected to, and as many other files as `status` has time for.
"""
# ruff: noqa: PTH110, PTH114, PTH116 - pathlib would double the time.

from __future__ import annotations

import errno
import json
import os
import stat
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files
from coroctl.recipes.postgresql.following import own_files
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from coroctl.recipes.postgresql.instance import Instance

FILES_PER_TURN = 4000
PAUSE_S = 45.0
_LONGEST_TAR_NAME = 99
_NOT_COPIED = ("pg_dynshmem/", "pg_notify/", "pg_replslot/", "pg_serial/", "pg_snapshots/", "pg_stat_tmp/",
               "pg_subtrans/", "base/pgsql_tmp/")  # fmt: skip


class Scan(NamedTuple):
    faults: Mapping[str, str] = {}
    """What is wrong with each path in the data directory, as the words that precede it."""
    sizes: tuple[int, ...] = ()
    """The bytes of relations that each turn has found."""
    entries: int = 0
    next_turn: int = 0
    due_at: float = 0


def advance(instance: Instance) -> Scan:
    """Return all that is known. A turn is taken early if there is a fault, known or at the top level."""
    record, last = instance.runtime / "scan", Scan()
    with suppress(ValueError, TypeError):
        last = Scan(**json.loads(files.read(record)))
    if time.monotonic() < last.due_at and not last.faults and not any(map(_top_fault, instance.data.iterdir())):
        return last
    faults: dict[str, str] = {}
    turn, size, count = last.next_turn, 0, 0
    for count, (name, is_ordinary, is_own) in enumerate(_walk(instance.data), start=1):
        has_turn = count // FILES_PER_TURN == turn
        if has_turn or not is_ordinary or name in last.faults:
            fault, length = _examine(f"{instance.data}/{name}", name, is_own=is_own)
            size += length if has_turn and name.startswith("base/") else 0
            if fault and len(faults) < FILES_PER_TURN:
                faults[name] = fault
    turns = count // FILES_PER_TURN + 1
    sizes = (*last.sizes[:turn], size, *last.sizes[turn + 1 : turns])
    scan = Scan(faults, sizes, count, min(turn + 1, turns) % turns, time.monotonic() + PAUSE_S)
    files.write(record, json.dumps(scan._asdict()))
    return scan


def obstacles(instance: Instance, scan: Scan) -> Iterator[str]:
    for name, fault in sorted(scan.faults.items()):
        yield f"{fault} {plain(str(instance.data / name))}"
    for folder in (instance.data.parent, instance.state):
        if not os.access(folder, os.R_OK | os.W_OK):
            yield f"postgres cannot write to {folder}"
    if instance.data.stat().st_dev != instance.state.stat().st_dev:
        yield f"{instance.data} is not on the file system of {instance.state}"


def _top_fault(path: Path) -> str:
    return _examine(str(path), path.name, is_own=not own_files.belongs_to_postgresql(path))[0]


def _walk(data: Path) -> Iterator[tuple[str, bool, bool]]:
    """Yield each name, whether it is a plain file below the top level, and whether it is the node's own."""
    for path in data.iterdir():
        is_own = not own_files.belongs_to_postgresql(path)
        yield path.name, False, is_own
        folders = [path.name] if path.name != "pg_tblspc" else []  # Tablespaces have their own alarm.
        for folder in folders:  # pg_rewind follows links on the master.
            with suppress(FileNotFoundError, NotADirectoryError, PermissionError):  # `_examine` judges these.
                for entry in () if _is_loop(f"{data}/{folder}") else os.scandir(data / folder):
                    name, is_file = f"{folder}/{entry.name}", entry.is_file(follow_symlinks=False)
                    yield name, is_file, is_own
                    if not is_file:
                        folders.append(name)


def _is_loop(path: str) -> bool:
    try:
        return Path(path).is_symlink() and any(above.samefile(path) for above in Path(path).parents)
    except OSError as error:
        return error.errno == errno.ELOOP


def _examine(path: str, name: str, *, is_own: bool) -> tuple[str, int]:
    """Return what is wrong with a file, and the space that it takes. Both tools pass over a file that has vanished."""
    try:
        found = os.stat(path)
        if name.startswith(_NOT_COPIED) and not stat.S_ISDIR(found.st_mode):
            return "", 0
        fault = _fault(path, name, found.st_mode, is_own=is_own)
    except FileNotFoundError:
        return "", 0
    except OSError:
        return "postgres cannot read", 0
    return fault if fault and os.path.exists(path) else "", found.st_blocks * 512


def _fault(path: str, name: str, mode: int, *, is_own: bool) -> str:
    """Return what is wrong. A rewind does not write to the node's own files, but it moves those of the top level."""
    is_folder, is_link = stat.S_ISDIR(mode), os.path.islink(path)
    is_moved = is_own and is_folder and not is_link and "/" not in name
    encoded = os.fsencode(name)
    rules = {
        "there is a socket, pipe or device at": not is_folder and not stat.S_ISREG(mode),
        "postgres cannot read": not os.access(path, os.R_OK | os.X_OK * is_folder),
        "postgres cannot write to": (is_moved or not is_own) and not os.access(path, os.W_OK),
        "there is a mount point at": is_moved and os.path.ismount(path),
        "there is a symbolic link at": is_link and not is_own and name != "pg_wal",
        "there is a loop of links at": is_link and _is_loop(path),
        "the name is too long:": len(encoded) + is_folder > _LONGEST_TAR_NAME,
        "the name is not UTF-8:": encoded.decode(errors="ignore").encode() != encoded,
    }
    return next((fault for fault, applies in rules.items() if applies), "")
