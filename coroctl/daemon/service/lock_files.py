"""The service's lock files in a directory that every user may write to (/tmp), and the daemon's own lock.

What another user has put in their place is never followed and never waited for: it is removed and reported. Every
function blocks for as long as the file system does. Knows neither roles nor the service itself.
"""

from __future__ import annotations

import errno
import fcntl
import os
import secrets
import stat
from contextlib import contextmanager, suppress
from io import FileIO
from typing import TYPE_CHECKING, NamedTuple

from coroctl.errors import CoroctlError

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SERVICE_LOCK = ".lock.vmmgr.service"
RELOCATED = ".lock.vmmgr.relocated"
ROOT = 0
MODE = 0o600
ATTEMPTS = 100
"""How often another user may put something back before we give up."""
CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


class LockError(CoroctlError):
    """A lock file could not be created or removed."""


class AlreadyRunning(CoroctlError):
    """Another corolistener runs on this node."""


class Stranger(NamedTuple):
    """What another user had put in the place of a lock file."""

    name: str
    kind: str
    """regular file, symbolic link, directory, FIFO ..."""
    uid: int

    def __str__(self) -> str:
        return f"{self.name}: a {self.kind} of user {self.uid}"


def create_lock(lock_dir: Path) -> tuple[Stranger, ...]:
    """Create `.lock.vmmgr.service` anew (root, 0600). Return what was in its place. Raises LockError."""
    with _opened(lock_dir) as directory:
        return _create(directory, SERVICE_LOCK)


def mark_relocated(lock_dir: Path) -> tuple[Stranger, ...]:
    """Create `.lock.vmmgr.relocated` anew: from now on the service counts as having moved here already."""
    with _opened(lock_dir) as directory:
        return _create(directory, RELOCATED)


def relocated(lock_dir: Path) -> bool:
    """Return True if `.lock.vmmgr.relocated` is there as a regular file of root. LockError if that is not known."""
    with _opened(lock_dir) as directory:
        found = _look(directory, RELOCATED)
        return found is not None and _is_ours(found)


def remove_locks(lock_dir: Path) -> tuple[Stranger, ...]:
    """Remove both lock files. Return what other users had put in their place, which is removed as well."""
    with _opened(lock_dir) as directory:
        # RELOCATED goes first, as it says that no inventory has to be brought up: a crash must not leave it alone.
        return (*_remove(directory, RELOCATED), *_remove(directory, SERVICE_LOCK))


@contextmanager
def _opened(lock_dir: Path) -> Iterator[int]:
    """Open the directory: even if it is renamed meanwhile, everything is done in the same one."""
    try:
        directory = os.open(lock_dir, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            yield directory
        finally:
            os.close(directory)
    except OSError as error:
        raise LockError(f"lock_dir {lock_dir}: {error.strerror}") from error


def _create(directory: int, name: str) -> tuple[Stranger, ...]:
    try:
        os.close(os.open(name, CREATE, MODE, dir_fd=directory))
    except FileExistsError:
        return _supplant(directory, name)
    return ()


def _supplant(directory: int, name: str) -> tuple[Stranger, ...]:
    """Rename a new file of ours over what is there: unlink and create would leave others a moment in between."""
    fresh = _free_name(name)
    os.close(os.open(fresh, CREATE, MODE, dir_fd=directory))
    found: set[Stranger] = set()
    try:
        for _ in range(ATTEMPTS):
            found |= _strange(directory, name)
            try:
                os.rename(fresh, name, src_dir_fd=directory, dst_dir_fd=directory)
            except IsADirectoryError:
                _shove_away(directory, name)
            else:
                return tuple(sorted(found))
    except OSError:
        _unlink(directory, fresh)
        raise
    _unlink(directory, fresh)
    raise OSError(errno.EBUSY, f"another process keeps creating a directory at {name}")


def _remove(directory: int, name: str) -> tuple[Stranger, ...]:
    found: set[Stranger] = set()
    for _ in range(ATTEMPTS):
        found |= _strange(directory, name)
        try:
            _unlink(directory, name)
        except IsADirectoryError:
            _shove_away(directory, name)
        else:
            return tuple(sorted(found))
    raise OSError(errno.EBUSY, f"another process keeps creating a directory at {name}")


def _shove_away(directory: int, name: str) -> None:
    """Rename a directory: it may have content, which is not ours to delete."""
    with suppress(FileNotFoundError):
        os.rename(name, _free_name(name), src_dir_fd=directory, dst_dir_fd=directory)


def _unlink(directory: int, name: str) -> None:
    with suppress(FileNotFoundError):
        os.unlink(name, dir_fd=directory)


def _free_name(name: str) -> str:
    """Return a name that nobody can guess, so that nobody can use it first."""
    return f"{name}.{secrets.token_hex(8)}"


def _strange(directory: int, name: str) -> set[Stranger]:
    found = _look(directory, name)
    if found is None or _is_ours(found):
        return set()
    return {Stranger(name, _kind(found.st_mode), found.st_uid)}


def _look(directory: int, name: str) -> os.stat_result | None:
    try:
        return os.stat(name, dir_fd=directory, follow_symlinks=False)
    except FileNotFoundError:
        return None


def _is_ours(found: os.stat_result) -> bool:
    """Return True for root's regular file with one name: a link of another user to a file of root is not our lock."""
    return stat.S_ISREG(found.st_mode) and found.st_uid == ROOT and found.st_nlink == 1


def _kind(mode: int) -> str:
    kinds = {
        stat.S_IFREG: "regular file",
        stat.S_IFLNK: "symbolic link",
        stat.S_IFDIR: "directory",
        stat.S_IFIFO: "FIFO",
        stat.S_IFSOCK: "socket",
    }
    return kinds.get(stat.S_IFMT(mode), "device")


def single_instance(path: Path) -> FileIO:
    """Take the daemon's lock, until the returned file is closed, or the process ends in any way.

    Raises AlreadyRunning, with the other's process id, or LockError for other failures. The file is never removed:
    without it, two daemons could lock two files of one name. Only root may read it: whoever can open it can lock it.
    """
    try:
        lock = FileIO(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, MODE), "r+")
    except OSError as error:
        raise LockError(f"{path}: {error.strerror}") from error
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.fchmod(lock.fileno(), MODE)  # Release 0.1 may have left the file readable.
        with suppress(OSError):  # /run is full. The process ID is only for the message below.
            lock.truncate(0)
            lock.write(f"{os.getpid()}\n".encode())
    except BlockingIOError as error:
        pid = lock.read(20).decode("ascii", "replace").strip()
        lock.close()
        raise AlreadyRunning(f"corolistener already runs on this node (process {pid or 'unknown'})") from error
    except OSError as error:
        lock.close()
        raise LockError(f"{path}: {error.strerror}") from error
    return lock
