"""Makes corosync check a file, and reload its own file; each with a time limit.

A call into corosync blocks for as long as corosync is frozen, and cannot be interrupted. So each reload runs on a
thread that is abandoned when time is up. There is one at a time: it ends when corosync thaws or dies, or with the
process. Knows neither what is in a file nor where it should be.
"""

from __future__ import annotations

import threading
import time
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING

from coroctl.daemon.programs.child import Program, run_blocking
from coroctl.daemon.system.corosync_events import read_config_version
from coroctl.errors import CoroctlError
from pycorosync.cfg import Cfg
from pycorosync.cmap import Cmap, Map
from pycorosync.errors import CorosyncBusy, PycorosyncError

if TYPE_CHECKING:
    from pathlib import Path

APPROVE_S = 5.0
RELOAD_S = 5.0
_RETRY_S = 0.05
_WITHOUT_TRACES = b"\nlogging {\nblackbox: off\nto_syslog: no\nto_logfile: no\n}\n"
"""The blackbox is a file in /dev/shm whose name any user can foresee and take. Then `corosync -t` aborts.
In the logs, its "exiting normally" would read as a stop of corosync. Lint checks the values that this overrides."""


class NotApproved(CoroctlError):
    """`corosync -t` does not accept the file."""


class NotReloaded(CoroctlError):
    """corosync did not read its file again, or did not accept it."""


def approve(data: bytes, folder: Path) -> None:
    """Raise NotApproved if `corosync -t` rejects a copy of the file in `folder`. It accepts more than a start does."""
    with NamedTemporaryFile(dir=folder, prefix="candidate-", suffix=".conf") as copy:
        copy.write(data + _WITHOUT_TRACES)
        copy.flush()
        _test(copy.name)


def _test(path: str) -> None:
    try:
        code, output, errors = run_blocking(Program(("corosync", "-t", "-c", path)), APPROVE_S)
    except TimeoutError:
        raise NotApproved(f"corosync -t did not end within {APPROVE_S:g} s") from None
    except OSError as error:
        raise NotApproved(f"corosync -t could not be run: {error.strerror}") from error
    if code:
        said = (output + errors).decode("utf-8", "replace").splitlines()
        reason = next((line.strip() for line in said if "error" in line), f"exit code {code}")
        raise NotApproved(f"corosync -t does not accept the new file: {reason.replace(path, 'corosync.conf')}")


class Reloader:
    """Makes this node's corosync reload. Use it from one thread."""

    def __init__(self) -> None:
        self._thread: threading.Thread | None = None

    def reload(self, version: int) -> None:
        """Make every node's corosync reload its own file, and check that this node's now has `version`.

        Raises NotReloaded.
        """
        if self._thread is not None and self._thread.is_alive():
            raise NotReloaded("corosync has not finished the previous reload: frozen or starved")
        failures: list[Exception] = []
        deadline = time.monotonic() + RELOAD_S
        self._thread = threading.Thread(target=_reload, args=(version, deadline, failures), daemon=True)
        try:
            self._thread.start()
        except RuntimeError as error:
            raise NotReloaded(f"corosync was not asked to reload: {error}") from error
        self._thread.join(RELOAD_S)
        if self._thread.is_alive():
            raise NotReloaded(f"corosync did not reload within {RELOAD_S:g} s: frozen or starved")
        if failures:
            raise NotReloaded(f"corosync did not reload: {failures[0]}") from failures[0]


def _reload(version: int, deadline: float, failures: list[Exception]) -> None:
    """Reload, on a thread of its own. While a ring forms, corosync answers TRY_AGAIN, and the call is repeated."""
    pause = threading.Event()
    while True:
        try:
            _reload_once(version)
        except CorosyncBusy as error:
            if time.monotonic() < deadline:
                pause.wait(_RETRY_S)
                continue
            failures.append(error)
        except (NotReloaded, PycorosyncError) as error:
            failures.append(error)
        return


def _reload_once(version: int) -> None:
    """Reload once. When `reload_config` returns, this node's corosync has read its file."""
    with Cfg.initialize() as cfg:
        cfg.reload_config()
    with Cmap.initialize_map(Map.ICMAP) as cmap:
        found = read_config_version(cmap)
    if found != version:
        raise NotReloaded(f"it has config_version {found!r}, and not {version}")
