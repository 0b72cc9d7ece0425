"""Read and write /run/corolistener/run.json: what ends with the boot, and all that the guard needs to act alone.

The file is on a tmpfs, so it is written on the event loop. The guard process reads it with the standard library only,
so its keys must not change.
"""

from __future__ import annotations

import json
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.daemon.service.guard import PERMIT
from coroctl.daemon.state.atomic_files import read, replace, rewrite
from coroctl.daemon.state.state_format import lease_id_from_json, number
from coroctl.decision.lease_types import LeaseId, RuntimeState
from coroctl.errors import CoroctlError

if TYPE_CHECKING:
    from pathlib import Path

RUN_FILE = "/run/corolistener/run.json"
MOST_PREFIX = 32
_TIMES = b'{"lease_until": %20d, "guard_until": %20d, '
"""The beginning of the file, which always has the same length."""


class RunFileError(CoroctlError):
    """The file could not be written. The guard will act on what it knew before."""


class GuardFacts(NamedTuple):
    """What the guard must stop or remove; an empty text: there is none."""

    service: str
    address: str
    prefix: int
    device: str
    lock: str = ""
    may_start: bool = False
    """Whether the service may be started: a coordinator has a lease too, but no service. `read_facts` omits it."""
    units: tuple[str, ...] = ()
    """The members of the service, in the order of their start."""
    shared_disk: bool = False


NO_FACTS = GuardFacts("", "", 0, "")


class RunFile:
    """Writes the file. Mostly it is replaced, so that a reader sees the old one or the new one.

    A renewal of the lease changes only two times, and is written in place, at a third of the cost. A reader that comes
    at that very moment can see old and new digits mixed, so the guard reads until it has seen the same text twice.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._rest_with_lease = b""
        """The text after the times, as it was last written with a lease; empty if the file names no lease."""

    def write(self, run: RuntimeState, facts: GuardFacts) -> None:
        """Raise RunFileError if the file cannot be written."""
        rest = _rest(run.boot, run.counter, run.vote, run.lease_us, facts)
        text = _TIMES % (run.lease_until, run.guard_until) + rest
        if run.lease_until and rest == self._rest_with_lease:
            with suppress(OSError):  # mostly: somebody has removed the file
                rewrite(self._path, text)
                return
        self._rest_with_lease = b""
        try:
            replace(self._path, text, durable=False)
        except OSError as error:
            raise RunFileError(f"{self._path}: {error.strerror}") from error
        self._rest_with_lease = rest if run.lease_until else b""

    def permit(self, *, may_start: bool) -> None:
        """Create or remove the file that members other than services need for their start. Raises RunFileError."""
        path = self._path.with_name(PERMIT)
        try:
            if may_start:
                path.touch()
            else:
                path.unlink(missing_ok=True)
        except OSError as error:
            raise RunFileError(f"{path}: {error.strerror}") from error


@lru_cache(1)
def _rest(boot: int, counter: int, vote: LeaseId | None, lease_us: int, facts: GuardFacts) -> bytes:
    values = {"boot": boot, "counter": counter, "vote": vote, "lease_us": lease_us, **facts._asdict()}
    return json.dumps(values).removeprefix("{").encode("ascii") + b"\n"


def read_run(path: Path) -> RuntimeState | None:
    """Return what this boot's last daemon wrote; None if the file is missing or damaged, so that nothing is known."""
    document = _read(path)
    try:
        return RuntimeState(
            boot=number(document["boot"]),
            counter=number(document["counter"]),
            vote=lease_id_from_json(document["vote"]),
            lease_us=number(document["lease_us"]),
            lease_until=number(document["lease_until"]),
            guard_until=number(document["guard_until"]),
        )
    except (KeyError, ValueError):
        return None


def read_facts(path: Path) -> GuardFacts:
    document = _read(path)
    texts = [document.get(key) for key in ("service", "address", "device", "lock")]
    prefix = document.get("prefix")
    if not all(isinstance(text, str) for text in texts) or type(prefix) is not int or not 0 <= prefix <= MOST_PREFIX:
        return NO_FACTS
    service, address, device, lock = map(str, texts)
    listed = document.get("units", [service])  # earlier releases write only "service"
    units = tuple(unit for unit in listed if unit and isinstance(unit, str)) if isinstance(listed, list) else ()
    return GuardFacts(service, address, prefix, device, lock, False, units, document.get("shared_disk") is True)


def _read(path: Path) -> dict[str, Any]:
    try:
        document = json.loads(read(path))
    except (OSError, ValueError, RecursionError):
        return {}
    return document if isinstance(document, dict) else {}
