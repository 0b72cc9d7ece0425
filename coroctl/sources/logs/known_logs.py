"""Which logs a node has, where they are, and how they are opened."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.document import Document
from coroctl.conf.files import load
from coroctl.errors import ConfigError, CoroctlError
from coroctl.sources.logs.journal import JOURNAL, MOST_LINES, Journal, OwnJournalctl, journal_folders
from coroctl.sources.query import CONF
from coroctl_widgets.logfile.converted_file import open_file

if TYPE_CHECKING:
    from coroctl_widgets.logfile.file import LogFile

NAMES = ("corolistener", "corosync", JOURNAL)
COROLISTENER_LOGS = ("/var/log/corolistener.log", "/usr/local/mgr5/var/corolistener.log")
DEFAULT_COROSYNC_LOG = "/var/log/corosync/corosync.log"


class KnownLog(NamedTuple):
    name: str
    path: str


class LogUnreadable(CoroctlError):
    """A log cannot be read, or not in the requested way."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(f"{path}: {reason}")


def known_logs(conf: str = CONF) -> tuple[KnownLog, ...]:
    """Return corolistener's log, the one in corosync's configuration, and the journal, whether they exist or not."""
    ours = next((path for path in COROLISTENER_LOGS if os.access(path, os.R_OK)), COROLISTENER_LOGS[0])
    try:
        document, _ = Document.survey(load(conf), conf)
        configured = document.get("logging.logfile")
    except ConfigError:
        configured = None
    corosyncs = KnownLog("corosync", configured or DEFAULT_COROSYNC_LOG)
    return KnownLog("corolistener", ours), corosyncs, KnownLog(JOURNAL, JOURNAL)


def choose_log(conf: str = CONF) -> str:
    """Return the path of the first known log that is readable; the journal, if there is one, counts as readable."""
    *files, _ = known_logs(conf)
    readable = next((log.path for log in files if os.access(log.path, os.R_OK)), None)
    return readable or (JOURNAL if journal_folders() else files[-1].path)


def open_log(path: str, lines: int = MOST_LINES) -> LogFile:
    """Open a log; of the journal, only the newest `lines`. Raises OSError."""
    return Journal(OwnJournalctl(), lines, with_service=True) if path == JOURNAL else open_file(path)
