"""The logs of remote nodes, in the form in which corolistener sends them, so that `logs.merge` can merge them.

The journal comes from the node's journalctl. A file is fetched by its end, which needs nothing on the node either.
"""

from __future__ import annotations

import os
import threading
import time
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from coroctl.conf.document import Document
from coroctl.errors import CoroctlError, without_host
from coroctl.sources.logs.journal import JOURNAL, MOST_LINES, Journal
from coroctl.sources.logs.journalctl import following
from coroctl.sources.logs.known_logs import COROLISTENER_LOGS, DEFAULT_COROSYNC_LOG
from coroctl.sources.query import CONF
from coroctl.sources.remote.node_command import output_of
from coroctl_widgets.logfile import times
from coroctl_widgets.logfile.excerpt import Excerpt
from coroctl_widgets.logfile.matching import Matcher, Pattern
from coroctl_widgets.logfile.memory_file import MemoryFile

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from coroctl.model import NodeId
    from coroctl.sources.corolistener.client import Json
    from coroctl.sources.remote.host import Host
    from coroctl.sources.remote.reply import Reply
    from coroctl_widgets.logfile.lines import Line

FILE_BYTES: Final = 1 << 20
"""How much of a file's end is read."""
LOOK_S: Final = 1.0
LOOK_BYTES: Final = 4096
"""How much of it is read at each look for new lines, unless more has been added."""
_KNOWN_BYTES: Final = 512
"""The place at which a file ended is recognised by this many bytes."""


class RemoteLogs:
    """Implements `logs.merge.LogSource`."""

    def __init__(self, host_of: Callable[[NodeId], Host]) -> None:
        self._host_of = host_of

    def log(self, node: NodeId, wanted: Json) -> Pages:
        """Begin to read a node's log. Raises CoroctlError if the node cannot be reached."""
        return Pages(self._host_of(node), wanted)


class Pages:
    """Reads one log on a thread of its own. Implements `logs.merge.LogStream`."""

    def __init__(self, host: Host, wanted: Json) -> None:
        self._pages: deque[Json | CoroctlError] = deque()
        self._readable, self._writable = os.pipe()
        os.set_blocking(self._readable, False)
        os.set_blocking(self._writable, False)
        threading.Thread(target=self._read, args=(host, wanted), name="reads a remote log", daemon=True).start()

    def fileno(self) -> int:
        return self._readable

    def take(self) -> list[Json]:
        """Return the next page, if there is one. Raises CoroctlError if the log cannot be read any further."""
        with suppress(BlockingIOError):
            os.read(self._readable, 4096)
        if not self._pages:
            return []
        page = self._pages.popleft()
        if isinstance(page, CoroctlError):
            raise page
        return [page]

    def close(self) -> None:
        """Close the pipe. The thread ends when it next writes to it."""
        os.close(self._readable)

    def _read(self, host: Host, wanted: Json) -> None:
        try:
            self._send_all(host, wanted)
        except BrokenPipeError:
            pass
        except (CoroctlError, OSError) as error:
            with suppress(BrokenPipeError):
                self._send(CoroctlError(without_host(error)))
        finally:
            os.close(self._writable)

    def _send_all(self, host: Host, wanted: Json) -> None:
        grep, follow, since = wanted.get("grep"), wanted["follow"], wanted.get("since")
        matcher = None if grep is None else Matcher(Pattern(grep, wanted["invert"]))
        name, last, context = wanted["name"].removesuffix(".log"), wanted["lines"], wanted.get("context", 0)
        read = last + 1 if grep is None else MOST_LINES
        journal = None
        if name == JOURNAL:
            journal = Journal(RemoteJournalctl(host), read, with_service=wanted.get("service", False))
        with journal or RemoteFile(host, path_of(host, name)) as file:
            excerpt = Excerpt(file, last=last, since=since, matcher=matcher, context=context, follow=follow)
            self._send({**_page(excerpt.now(), journal), "cut": excerpt.cut, "last": not follow})
            for found in excerpt.more() if follow else ():
                self._send(_page(found, journal))

    def _send(self, page: Json | CoroctlError) -> None:
        self._pages.append(page)
        with suppress(BlockingIOError):
            os.write(self._writable, b".")


def _page(found: Iterable[Line | None], journal: Journal | None) -> Json:
    now = time.time()
    lines = [(None, None) if line is None else (times.of_line(line.data, now), line.text) for line in found]
    return {"lines": lines, "service_error": journal.service_error if journal else None}


class RemoteJournalctl:
    """Implements `logs.journalctl.Journalctl` with the rights of the account on the host. Raises CoroctlError."""

    def __init__(self, host: Host) -> None:
        self._host = host

    def read(self, arguments: Sequence[str]) -> bytes:
        return output_of(self._host.journal(["--quiet", *arguments]))

    def follow(self, arguments: Sequence[str], cursor: str, most: int = 0) -> Reply:
        words = ["--quiet", *following(cursor), *arguments]
        return self._host.journal_head(most, words) if most else self._host.journal(words)

    def service_units(self) -> list[str]:
        return output_of(self._host.service_units()).decode("ascii", "replace").split()


class RemoteFile(MemoryFile):
    """The end of a file on a node, and what is added to it or to the file that gets its name."""

    def __init__(self, host: Host, path: str) -> None:
        """Raises OSError if the file cannot be read."""
        self._host, self._path = host, path
        data = self._end(FILE_BYTES)
        self._known = data[-_KNOWN_BYTES:]
        self._looked = time.monotonic()
        super().__init__(data if len(data) < FILE_BYTES else data.partition(b"\n")[2])

    def receive(self, timeout_s: float) -> bytes:
        threading.Event().wait(timeout_s)
        if time.monotonic() - self._looked < LOOK_S:
            return b""
        data = self._end(LOOK_BYTES)
        if len(data) == LOOK_BYTES and (len(self._known) < _KNOWN_BYTES or self._known not in data):
            data = self._end(FILE_BYTES)
        new = _after(self._known, data)
        self._known, self._looked = data[-_KNOWN_BYTES:], time.monotonic()
        return new

    def _end(self, size: int) -> bytes:
        try:
            return output_of(self._host.file(self._path, size))
        except CoroctlError as error:
            raise OSError(without_host(error)) from None


def _after(known: bytes, data: bytes) -> bytes:
    """Return what follows the file's former end; all of `data` if the file has been replaced."""
    if len(known) < _KNOWN_BYTES:  # That was the whole file.
        return data.removeprefix(known)
    return data.rpartition(known)[2]


def path_of(host: Host, name: str) -> str:
    """Return where a node has corolistener's or corosync's log."""
    if name == "corolistener":
        return COROLISTENER_LOGS[0]
    document, _ = Document.survey(output_of(host.file(CONF)), CONF)
    return document.get("logging.logfile") or DEFAULT_COROSYNC_LOG
