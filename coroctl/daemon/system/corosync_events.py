"""Follows corosync's events on a thread of its own. Only corosync_reload.py calls corosync, too, for reloads.

A call into corosync blocks for as long as corosync is frozen, and nothing can interrupt it. So only this thread makes
such calls, and passes the results to the loop. It decides nothing, and reports what corosync says, true or not.
"""

from __future__ import annotations

import os
import select
import threading
import time
from contextlib import ExitStack
from itertools import product
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.system.worker_thread import unexpected
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from pycorosync.cmap import Cmap, Map, TrackType, Value
from pycorosync.corotypes import Track
from pycorosync.errors import CorosyncBusy, CorosyncError, CorosyncLost, NoSuchKey, PycorosyncError
from pycorosync.quorum import Quorum, QuorumNotification
from pycorosync.votequorum import Votequorum

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable, Iterable, Iterator, Mapping


RETRY_S = (0.05, 0.1, 0.2, 0.5, 1.0)
"""Seconds between attempts to connect; the last value repeats."""
BUSY_S = 0.2
"""Seconds between attempts to read an announced change while corosync answers "try again"."""
_ANY_CHANGE = TrackType.ADD | TrackType.DELETE | TrackType.MODIFY | TrackType.PREFIX
READ_AGAIN_S = 2.0
"""Seconds within which corosync also reads a file that arrives just after a reload was requested."""
CONNECTED_S = 2.0
"""Seconds between two looks at whether the links are up, which corosync does not announce."""
LINKS_S = 30.0
"""Seconds between two looks at their latencies, for the records."""
_LINKS = 8
"""knet has at most so many links to a node."""
_RELOADING = "config.reload_in_progress"
_TIMEOUTS = ("runtime.config.totem.token", "runtime.config.totem.consensus")
_VERSION = "totem.config_version"

Wire = tuple[NodeId, int]
"""A link: the other node, and its number."""


class View(NamedTuple):
    members: frozenset[NodeId]
    quorate: bool
    ring_id: str = ""
    present: int = 0
    """Votes; 0 if votequorum does not report them."""
    needed: int = 0
    expected: int = 0
    left: frozenset[NodeId] = frozenset()
    """Nodes that were members since this corosync started, and no longer are."""
    membership_ms: int = 0
    """The token and consensus timeouts together; 0 if corosync does not report them."""


class Reloaded(NamedTuple):
    """corosync has a configuration: reported at the first look, and whenever corosync has read its file again."""

    version: int
    """totem.config_version; 0 if the file has none."""
    overridden: dict[str, str]
    """The daemon's keys in cmap. They only show whether somebody set them by hand: values are taken from the file."""


class Gone(NamedTuple):
    why: str


class Links(NamedTuple):
    """The state of the links to the members; empty if this corosync or its transport does not report it."""

    latencies: Mapping[Wire, int | None]
    """For each node and number of a link: knet's running average in microseconds; None while the link is down."""


class Connected(NamedTuple):
    """Whether each link to a member is up."""

    links: Mapping[Wire, bool]


CorosyncEvent = View | Reloaded | Gone | Links | Connected


class Corosync:
    def __init__(self, loop: asyncio.AbstractEventLoop, report: Callable[[CorosyncEvent], None]) -> None:
        self._loop = loop
        self._post = report
        self._stopping = threading.Event()
        self._wake_read, self._wake_write = os.pipe()
        self._thread = threading.Thread(target=self._run, name="follows corosync", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        """Stop the thread. If it hangs in a call into a frozen corosync, it ends with the process."""
        self._stopping.set()
        os.write(self._wake_write, b"x")
        self._thread.join(0.2)
        if not self._thread.is_alive():
            os.close(self._wake_read)
            os.close(self._wake_write)

    def _run(self) -> None:
        attempt = 0
        while not self._stopping.is_set():
            try:
                attempt = 0 if self._follow() else attempt
            except PycorosyncError as error:
                self._say(Gone(str(error)))
                attempt += 1
            except Exception as error:  # noqa: BLE001 - a bug, which ends the process
                # Without this thread the daemon would rely on corosync's last report for ever.
                self._loop.call_soon_threadsafe(unexpected, error)
                return
            self._rest(RETRY_S[min(attempt, len(RETRY_S) - 1)])

    def _follow(self) -> bool:
        """Report events until corosync ends (raises PycorosyncError) or the daemon stops (returns True)."""
        with ExitStack() as stack:
            session = _Session(stack)
            fds = [*session.fds(), self._wake_read]
            self._report(session)
            while not self._stopping.is_set():
                select.select(fds, [], [], BUSY_S if session.unread else CONNECTED_S)
                self._report(session)
        return True

    def _report(self, session: _Session) -> None:
        try:
            for event in session.take():
                self._say(event)
        except CorosyncBusy:
            # This happens while a ring forms. The next notification brings the data.
            return

    def _say(self, event: CorosyncEvent) -> None:
        if not self._stopping.is_set():
            self._loop.call_soon_threadsafe(self._post, event)

    def _rest(self, seconds: float) -> None:
        if not self._stopping.is_set():
            select.select([self._wake_read], [], [], seconds)


class _Session:
    def __init__(self, stack: ExitStack) -> None:
        self._cmap = stack.enter_context(Cmap.initialize_map(Map.ICMAP))
        self._quorum = stack.enter_context(Quorum.initialize())
        self._votes = _votequorum(stack)
        self._stats = _statistics(stack)
        self._quorum.trackstart(Track.CURRENT | Track.CHANGES)
        for key in (_VERSION, _RELOADING):
            self._cmap.track_add(key, _ANY_CHANGE)
        self.unread = True
        """Whether the configuration is still to be read."""
        self._last: View | None = None
        """The last membership, without votes: a reload changes them, too."""
        self._links_at = 0.0
        self._wires: tuple[Wire, ...] | None = None
        """The links that exist; None after a change of the members or the configuration."""

    def fds(self) -> tuple[int, int]:
        return self._quorum.fd_get(), self._cmap.fd_get()

    def take(self) -> Iterator[CorosyncEvent]:
        """Yield what corosync has reported since the last call. The membership comes first: later calls may block."""
        views = [self._view(event) for event in self._quorum.dispatch() if isinstance(event, QuorumNotification)]
        yield from views
        self._last = views[-1] if views else self._last
        self.unread = reloaded = self._configured()
        self._wires = None if views or reloaded else self._wires
        if reloaded:
            yield self._reloaded()
            self.unread = False
        if self._last is not None and (views or reloaded):
            yield self._with_votes(self._last)
        if self._last is not None:
            yield from self._look_at_links(self._last.members)

    def _look_at_links(self, members: frozenset[NodeId]) -> Iterator[CorosyncEvent]:
        """Each link costs a call, so most looks ask only for those that the last one has found."""
        is_due = time.monotonic() >= self._links_at
        wanted = product(members, range(_LINKS)) if is_due or self._wires is None else self._wires
        connected = dict(_counters(self._stats, wanted, "connected")) if self._stats is not None else {}
        self._wires = tuple(connected)
        yield Connected({wire: bool(up) for wire, up in connected.items()})
        if is_due:
            self._links_at = time.monotonic() + LINKS_S
            latencies = _counters(self._stats, connected, "latency_ave") if self._stats is not None else ()
            yield Links({wire: us if connected[wire] else None for wire, us in latencies})

    def _configured(self) -> bool:
        """Return True if a reload has ended, or if an announced configuration is still unread."""
        notes = self._cmap.dispatch()
        return self.unread or any(note.key != _RELOADING or note.new == 0 for note in notes)

    def _reloaded(self) -> Reloaded:
        version = read_config_version(self._cmap)
        ours = {**self._cmap.read("corolistener."), **self._cmap.read("ihttpd.")}
        return Reloaded(version, {key: _text(value) for key, value in ours.items()})

    def _view(self, event: QuorumNotification) -> View:
        return View(
            frozenset(map(NodeId, event.members)), event.quorate, f"{event.ring_id.nodeid}.{event.ring_id.seq:x}"
        )

    def _left(self) -> frozenset[NodeId]:
        # runtime.members.ID.status
        keys = self._cmap.read("runtime.members.").items()
        found = (key.split(".")[2] for key, value in keys if key.endswith(".status") and value == "left")
        return frozenset(NodeId(int(node)) for node in found)

    def _with_votes(self, view: View) -> View:
        timeouts = (self._cmap.read(key).get(key) for key in _TIMEOUTS)
        view = view._replace(left=self._left(), membership_ms=sum(one for one in timeouts if isinstance(one, int)))
        if self._votes is None:
            return view
        try:
            info = self._votes.getinfo(0)
        except CorosyncError:
            return view
        return view._replace(present=info.total_votes, needed=info.quorum, expected=info.node_expected_votes)


def read_config_version(cmap: Cmap) -> int:
    """Return the config_version that corosync has loaded; 0 if its file has none."""
    try:
        version = cmap.get(_VERSION)  # A reload can delete this key, so it must not be listed (see `Cmap.iter`).
    except NoSuchKey:
        return 0
    return version if isinstance(version, int) else 0


def _counters(stats: Cmap, links: Iterable[Wire], name: str) -> Iterator[tuple[Wire, int]]:
    """Yield those of the links that exist, with a counter. No error but the loss of corosync may end the session."""
    for node, number in links:
        try:
            yield (node, number), int(stats.get(f"stats.knet.node{node}.link{number}.{name}"))
        except (CorosyncLost, CorosyncBusy):
            raise
        except CorosyncError:  # mostly: there is no such link
            continue


def _statistics(stack: ExitStack) -> Cmap | None:
    """Connect to corosync's counters. Return None if it offers none: only time lines lack something then."""
    try:
        return stack.enter_context(Cmap.initialize_map(Map.STATS))
    except CoroctlError:
        return None


def _votequorum(stack: ExitStack) -> Votequorum | None:
    """Connect to votequorum for the numbers of votes that operators see. Return None with other quorum providers."""
    try:
        return stack.enter_context(Votequorum.initialize())
    except PycorosyncError:
        return None


def _text(value: Value) -> str:
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)
