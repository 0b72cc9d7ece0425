"""Follow one cluster for the console: turn its updates into views, ring the bell, and keep its history current."""

from __future__ import annotations

import threading
import time
from collections import deque
from typing import TYPE_CHECKING

from coroctl.analysis.history.takeovers import FAILOVER, is_drilling
from coroctl.errors import CoroctlError
from coroctl.tui.presenters.history import DAY_S
from coroctl.tui.unusual_lines import UnusualLines
from coroctl.tui.view import Bell

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.analysis.history.values import Story
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.model import Downtime
    from coroctl.sources.feed import Update
    from coroctl.tui.terminal_app import TerminalApp
    from coroctl.tui.view import Current, View

WAITING = 100
"""Updates that are kept while the terminal does not read; beyond them the oldest are dropped."""
SAMPLES_S = 900.0
"""How often each node records a sample of the state."""
RECORDED_S = 2.0
"""After a change, the nodes need about this long until they have recorded what follows from it."""
SLOWEST_S = 60.0
"""While changes keep coming, the pause between two readings grows to this: each reading costs every node CPU time."""
HURRY_S = 300.0
"""A failover ends that pause, but only once in this time."""
JUDGE_S = 10.0
"""Some alarms depend on the time, so even an unchanged snapshot is judged again after so long."""


def next_pause(pause_s: float, quiet_s: float) -> float:
    """Return how long to wait with a reading after a change. `quiet_s`: how long nothing had changed before it."""
    return RECORDED_S if quiet_s >= SLOWEST_S else min(max(pause_s * 1.5, RECORDED_S), SLOWEST_S)


class Follower:
    """Its methods run on the application's event loop, unless they say otherwise.

    While the cluster is open, each update becomes a view at once. Otherwise updates wait for `catch_up`.
    """

    def __init__(self, app: TerminalApp, cluster: ClusterAccess, current: Current) -> None:
        self.cluster = cluster
        self.current = current
        self.unusual = UnusualLines(cluster, current.clock)
        self.waiting: deque[Update] = deque(maxlen=WAITING)
        self._app = app
        self._bell = Bell()
        self._taken: Update | None = None
        self._period_s = DAY_S
        self._pause_s, self._hurried_at = 0.0, float("-inf")
        self._returned_at = float("-inf")
        self._show: Callable[[View], None] | None = None
        self._closed, self._changed, self._wanted = threading.Event(), threading.Event(), threading.Event()
        """`_changed`: an event has occurred, so the history is out of date. `_wanted`: the user waits for it."""

    def open(self, show: Callable[[View], None]) -> None:
        """From now on call `show` with every new view, and read the history."""
        self._show = show
        self._closed, self._changed, self._wanted = events = threading.Event(), threading.Event(), threading.Event()
        threading.Thread(target=self._recall, args=events, name="reads the history", daemon=True).start()
        self.show_updates()

    def close(self) -> None:
        """Undo `open`. The cluster's feed goes on."""
        self._show = None
        self._closed.set()
        self._changed.set()
        self._wanted.set()

    def look_back(self, period_s: float) -> None:
        """Have the history of so many seconds read, from now on; at once if it is out of date."""
        self._pause_s = 0.0
        if period_s != self._period_s:
            self._period_s = period_s
            self._changed.set()
        if self._changed.is_set():
            self._wanted.set()

    def end_pause(self) -> None:
        """Read the history promptly again, however many changes have come lately."""
        self.look_back(self._period_s)

    def publish(self, update: Update) -> None:
        """Queue an update, on the feed's thread. The event loop is blocked while the terminal does not read."""
        self.waiting.append(update)
        if len(self.waiting) == 1 and self._show is not None:
            self._app.call_later(self.show_updates)

    def show_updates(self) -> None:
        """Take what waits now, and draw only its result. Later updates come later, so that keys come in between."""
        for left in reversed(range(len(self.waiting))):
            self._take(self.waiting.popleft(), show=not left)
        if self.waiting:
            self._app.call_later(self.show_updates)

    def catch_up(self) -> None:
        """Make one view of all updates that wait. A snapshot that is only repeated is rarely judged again."""
        if not (updates := [self.waiting.popleft() for _ in range(len(self.waiting))]):
            return
        last, taken = updates[-1]._replace(notes=tuple(note for one in updates for note in one.notes)), self._taken
        if last.notes or taken is None or last.snapshot is not taken.snapshot or last.at - taken.at > JUDGE_S:
            self._take(last)

    def aged(self) -> View | None:
        """Return the last view with its present age. This also notices a source that has stopped answering."""
        latest, view = self.cluster.latest(), self.current.view
        if latest is None:
            return None
        if view is None or latest.snapshot.availability is not view.snapshot.availability:
            return self._take(latest)
        return view._replace(age=time.monotonic() - latest.at, now=self.current.clock())

    def _take(self, update: Update, *, show: bool = True) -> View:
        before = self.current.view
        seen, self._taken = self.current.history, update
        view = self.current.take(update, time.monotonic() - update.at)
        if view.history is not seen or (before is not None and _downtime(before) != _downtime(view)):
            self._changed.set()
            self._hurry(view)
        if before is not None and _is_down_in_pause(before) and _downtime(view) is not None:
            self._hurry_after_return(view)
        if before is not None and is_drilling(before.snapshot) and not is_drilling(view.snapshot):
            self._changed.set()
            self._wanted.set()
        if self._bell.due(view.alarms, time.monotonic()) and self._app.profile.bell:
            self._app.bell()
        if show and self._show is not None:
            self._show(view)
        return view

    def _hurry(self, view: View) -> None:
        """Have the cause of a failover read soon, however many changes came before it."""
        if any(one.code == FAILOVER and one.at >= self._hurried_at + HURRY_S for one in view.history.seen[-1:]):
            self._pause_s, self._hurried_at = 0.0, view.now
            self._app.set_timer(RECORDED_S, self._wanted.set)

    def _hurry_after_return(self, view: View) -> None:
        """Have the end of an outage read soon. A service that keeps failing gets at most one such reading a minute."""
        if view.now >= self._returned_at + SLOWEST_S:
            self._returned_at = view.now
            self._app.set_timer(RECORDED_S, self._wanted.set)

    def _recall(self, closed: threading.Event, changed: threading.Event, wanted: threading.Event) -> None:
        """Read the history on a thread: at the start, after every change, and when there are new samples."""
        story, self._pause_s = self.current.history.story, 0.0
        while not closed.is_set():
            try:
                story = self.cluster.history(story, self._period_s)
                self._app.call_later(self._show_past, story)
            except CoroctlError as error:
                self._app.call_later(self._show_past, None, str(error))
            read_at = time.monotonic()
            changed.wait(SAMPLES_S)
            self._pause_s = next_pause(self._pause_s, time.monotonic() - read_at)
            wanted.wait(self._pause_s)
            changed.clear()
            wanted.clear()

    def _show_past(self, story: Story | None, why: str = "") -> None:
        self.current.recall(story, why)
        if self.current.view is not None and self._show is not None:
            self._show(self.current.view)


def _is_down_in_pause(view: View) -> bool:
    mastership = view.snapshot.mastership
    return mastership is not None and mastership.pause is not None and mastership.downtime is None


def _downtime(view: View) -> Downtime | None:
    """The service may answer long after the last change that the history has seen."""
    return view.snapshot.mastership.downtime if view.snapshot.mastership else None
