"""Changes files so that a power cut leaves either the old or the new state."""

from __future__ import annotations

import fcntl
import os
import shutil
import time
from contextlib import contextmanager, suppress
from itertools import count
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


def write(path: Path, text: str, *, mode: int = 0o600, owner: int = -1) -> None:
    """Replace a file durably, with its mode and its owner (a user ID; by default, this process's)."""
    draft = path.with_name(f".{path.name}.{os.getpid()}")
    with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as stream:
        stream.write(text.encode(errors="surrogateescape"))
        stream.flush()
        os.fchown(stream.fileno(), owner, -1)
        os.fchmod(stream.fileno(), mode)
        os.fsync(stream.fileno())
    draft.replace(path)
    sync(path.parent)


def edit(path: Path, text: str) -> None:
    """Change a file of the user's, and keep its mode, a symbolic link to it, and if possible its group."""
    before = path.stat()
    write(path.resolve(), text, mode=before.st_mode)
    with suppress(PermissionError):
        os.chown(path, -1, before.st_gid)


def copy(source: Path, path: Path) -> None:
    draft = path.with_name(f".{path.name}.new")
    try:
        shutil.copy(source, draft)
        sync(draft)
        draft.replace(path)
    finally:
        remove(draft)


def read(path: Path) -> str:
    """Return a file's text, or "" if there is no such file. `write` restores bytes that are not UTF-8."""
    try:
        return path.read_bytes().decode(errors="surrogateescape")
    except FileNotFoundError:
        return ""


def remove(path: Path) -> None:
    path.unlink(missing_ok=True)
    sync(path.parent)


def dated(data: Path, word: str) -> Path:
    """Return an unused name beside the data directory, with the present time or the next second that is free."""
    stamps = (time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(second)) for second in count(time.time()))
    return next(path for stamp in stamps if not (path := data.with_name(f"{data.name}.{word}-{stamp}")).exists())


def exchange(data: Path, new: Path) -> Path | None:
    """Replace a data directory, and return where it is now, unless it was empty. After a crash, call `end_exchange`."""
    if data.exists() and any(data.iterdir()):
        data.rename(f"{data}.leaving")
    new.rename(data)
    aside = end_exchange(data)
    sync(data.parent)
    return aside


def end_exchange(data: Path) -> Path | None:
    """Set the former directory aside, or bring it back if nothing has taken its place."""
    former = data.with_name(f"{data.name}.leaving")
    # A rename never replaces a folder that has files.
    return former.rename(dated(data, "replaced") if any(data.glob("*")) else data) if former.exists() else None


def sync(path: Path) -> None:
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


@contextmanager
def locked(path: Path) -> Iterator[int]:
    """Wait for an exclusive lock. A child that inherits the yielded descriptor holds the lock until it ends, too."""
    with path.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield lock.fileno()


def is_locked(path: Path) -> bool:
    with path.open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False
