"""The history screen: the user steps through incidents, and sees the cluster as it was."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, ClassVar, Final

from textual import on, work
from textual.binding import Binding

from coroctl.analysis.history.incidents.markdown import markdown
from coroctl.analysis.history.incidents.text import grouped
from coroctl.tui import screenshot
from coroctl.tui.history_cursor import Cursor, Place, initial, located, on_step, skipped, stepped
from coroctl.tui.presenters import history, incident, time_lines
from coroctl.tui.screens.choice import Choice, ChoiceScreen
from coroctl.tui.screens.events import EventsScreen
from coroctl.tui.screens.history_panels import HistoryPanels
from coroctl.tui.screens.log import LogScreen, Moment
from coroctl.tui.screens.page import WIDE, Details, Page, key_of
from coroctl.tui.screens.time_dialog import TimeDialog
from coroctl.words import to_the_second
from coroctl_widgets import Headline, Note, Steps, Tone

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.analysis.history.incidents.values import Incident
    from coroctl.tui.follower import Follower
    from coroctl.tui.presenters.history import Shorten
    from coroctl.tui.view import View

PERIODS_S: Final = tuple(days * history.DAY_S for days in (1, 7, 30))
"""How far the screen can look back."""
AROUND: Final = 3
"""Lines that are always there: the title, the note, and the keys."""
REST_S: Final = 0.3
"""The cursor must rest on a fault for this long before its unusual lines are read."""
EXPORT_WAITS_S: Final = 5.0
_NEED_AN_INCIDENT: Final = frozenset({"step", "skip", "choose", "details", "export"})


class HistoryScreen(Page):
    """The cursor follows each new reading until the user moves it."""

    PLACE = "History"
    IS_PAST = True
    FOOTER = (
        *("earlier-step", "previous-incident", "log-at-moment", "copy", "all-events", "export", "time", "further-back"),
        *("back", "help"),
    )

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("left,up,k", "step(-1)", "Step", key_display="← →", id="earlier-step"),
        Binding("right,down,j", "step(1)", "Later step", show=False, id="later-step"),
        Binding("left_square_bracket,pageup", "skip(-1)", "Incident", key_display="[ ]", id="previous-incident"),
        Binding("right_square_bracket,pagedown", "skip(1)", "Next incident", show=False, id="next-incident"),
        Binding("enter", "log", "Open log", id="log-at-moment"),
        Binding("e", "events", "Events", id="all-events"),
        Binding("x", "export", "Export", id="export"),
        Binding("t", "time", "Time", id="time"),
        Binding("plus", "look_back(1)", "Further back", id="further-back"),
        Binding("minus", "look_back(-1)", "Less far back", show=False, id="less-far-back"),
        Binding("i", "choose", "List of incidents", show=False, id="incidents"),
        Binding("d", "details", "Incident in full", show=False, id="incident-details"),
        Binding("end,G", "now", "Now", show=False, key_display="End", id="now"),
    ]

    def __init__(
        self, view: View | None, follower: Follower, *, at: float | None = None, at_failure: bool = False
    ) -> None:
        super().__init__(view)
        self._cluster, self._look_back, self._unusual = follower.cluster, follower.look_back, follower.unusual
        self._panels = HistoryPanels(self._unusual.added)
        self._details: Details | None = None
        self._rests_on: int | None = None
        self._period_s = PERIODS_S[0]
        self._cursor: Cursor | None = None
        """None until the history has been read up to `_awaited`, the last event before the screen was opened."""
        self._awaited = history.unread(view.history) if view else 0.0
        self._at_failure, self._has_moved = at_failure, False
        if at is not None:
            self._cursor = Cursor(at)
            self._has_moved = True
        self._shown: object = None
        self._drawn: Incident | None = None

    def parts(self) -> ComposeResult:
        self._look_back(self._period_s)
        self.set_interval(REST_S, self._follow_unusual)
        yield self._panels

    def on_unmount(self) -> None:
        self._look_back(PERIODS_S[0])

    @property
    def _incidents(self) -> Sequence[Incident]:
        story = self._view.history.story if self._view else None
        return story.incidents if story else ()

    @property
    def _at(self) -> float | None:
        return self._cursor.at if self._cursor else None

    @property
    def _place(self) -> Place:
        return located(self._cursor, self._incidents) if self._cursor else Place(None, None)

    @property
    def _incident(self) -> Incident:
        return self._unusual.added(self._incidents[-1 if self._place.incident is None else self._place.incident])

    @property
    def _short(self) -> Shorten:
        assert self._view is not None
        story = self._view.history.story
        return story.past.short if story else str

    def show(self, view: View) -> None:
        """Show what has changed: the history, the present, the cursor, the size, or the minute."""
        had_incidents, self._view = bool(self._incidents), view
        if not self._has_moved and view.history.story and view.history.story.past.until >= self._awaited:
            self._cursor = initial(self._incidents, at_failure=self._at_failure)
        super().show(view)
        width, height = self.app.size
        size = (width - (4 if width >= WIDE else 2), height - AROUND)
        self._drawn = self._incident if self._incidents else None
        state = (view.history, time_lines.present(view), view.verdict, self._cursor, self._period_s, size, self._drawn)
        if state != self._shown and self.is_running:
            self._shown = state
            self._panels.show(view, self._at, self._place, self._period_s, size)
            if self._details is not None and self._details.is_running and self._incidents:
                self._details.replace(incident.details(self._incident, self._short, view.now), self._markdown())
        if had_incidents != bool(self._incidents):
            self.refresh_bindings()

    def _follow_unusual(self) -> None:
        """Have the unusual lines read once the cursor rests on an incident, and show them when they have come."""
        before, self._rests_on = self._rests_on, self._place.incident
        if self._view and self._view.history.story and before is not None and before == self._rests_on:
            self._unusual.want(self._view.history.story, self._incident)
            if self._incident != self._drawn:
                self.show(self._view)

    def show_age(self, view: View | None) -> None:
        """Show PAST and the moment in the title, unless the cursor is at the present."""
        if view is None or self._at is None:
            super().show_age(view)
            return
        key = key_of(self, "now")
        self.band.value = Headline(
            "PAST",
            Tone.PRESS,
            incident.ago(self._at, view.now),
            cluster=view.snapshot.cluster_name,
            place=self.PLACE,
            label=view.label[0],
            colour=view.label[1],
            hint=(key, "now") if key else None,
        )

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in _NEED_AN_INCIDENT:
            return bool(self._incidents)
        return super().check_action(action, parameters)

    def _move(self, cursor: Cursor) -> None:
        self._cursor, self._has_moved = cursor, True
        if self._view is not None:
            self.show(self._view)

    def action_step(self, by: int) -> None:
        self._move(stepped(self._cursor or Cursor(), self._incidents, by))

    def action_skip(self, by: int) -> None:
        self._move(skipped(self._cursor or Cursor(), self._incidents, by))

    def action_now(self) -> None:
        self._move(Cursor())

    @on(Steps.Clicked)
    def go_to_step(self, message: Steps.Clicked) -> None:
        if self._incidents and message.index < len(self._incident.steps):
            self._move(on_step(self._incident, message.index))

    def action_choose(self) -> None:
        self._choose("Incidents", grouped(self._incidents[::-1]))

    def _choose(self, title: str, groups: list[list[Incident]]) -> None:
        """Offer groups of equal incidents, the newest first. A group of several leads to a list of its own."""

        def chosen(place: int | None) -> None:
            if place is not None and len(groups[place]) > 1:
                self._choose("Each time", [[one] for one in groups[place]])
            elif place is not None:
                self._move(on_step(groups[place][0]))

        assert self._view is not None
        entries = (history.entry(same[0], self._short, len(same)) for same in groups)
        choices = [Choice(to_the_second(one.at, self._view.now), one.text) for one in entries]
        shown = None if self._place.incident is None else self._incidents[self._place.incident]
        start = next((place for place, same in enumerate(groups) if shown in same), 0)
        self.app.push_screen(ChoiceScreen(title, choices, start, finder=True), chosen)

    def action_time(self) -> None:
        if self._view is not None:
            self.app.push_screen(TimeDialog(self._view.now), self._go_to)

    def _go_to(self, at: float | None) -> None:
        """Move to a moment, and look further back if it is before the period."""
        if at is None or self._view is None:
            return
        needed = next((one for one in PERIODS_S if one >= self._view.now - at), None)
        if needed is None:
            self._say_limit()
            return
        self._cursor, self._has_moved = Cursor(at), True
        self._set_period(max(needed, self._period_s))

    def action_look_back(self, by: int) -> None:
        place = PERIODS_S.index(self._period_s) + by
        if place == len(PERIODS_S):
            self._say_limit()
        elif place >= 0:
            if self._view is not None and self._at is not None and self._at < self._view.now - PERIODS_S[place]:
                self._cursor = Cursor()
            self._set_period(PERIODS_S[place])

    def _say_limit(self) -> None:
        longest = time_lines.SPANS[int(PERIODS_S[-1])]
        self.show_end(Note(f"the console looks back {longest} at most; try coroctl why --since", Tone.WARN))

    def _set_period(self, period_s: float) -> None:
        if period_s != self._period_s:
            self.show_end(Note(f"looking back {time_lines.SPANS[int(period_s)]}, as far as there are records"))
        self._period_s = period_s
        self._look_back(period_s)
        if self._view is not None:
            self.show(self._view)

    def action_events(self) -> None:
        self.app.push_screen(EventsScreen(self._view, self._at if self._has_moved else None))

    def action_details(self) -> None:
        assert self._view is not None
        self._move(
            self._cursor if self._cursor and self._cursor.at else on_step(self._incident)
        )  # It stays on this one.
        notes = incident.details(self._incident, self._short, self._view.now)
        self._details = Details(self._view, "History  ›  Incident", notes, self._markdown())
        self.app.push_screen(self._details)

    def action_log(self) -> None:
        """Open the log that has the step's line; at another moment, the logs of all nodes."""
        view, at, step = self._view, self._at, self._place.step
        if view is None:
            return
        story, moment = view.history.story, None
        if story is not None and at is not None:
            moment = Moment(at, "corolistener" if view.snapshot.is_for_corolistener else "journal", None)
            for clue in () if step is None else self._incident.steps[step].clues[:1]:
                node = next((node for node, name in story.past.names.items() if name == clue.node), None)
                logged = clue.at + story.analysis.offsets.get(clue.node, 0.0) - 0.001  # lines have milliseconds
                moment = Moment(logged, "corolistener" if clue.recorded else "journal", node)
        self.app.push_screen(LogScreen(view, self._cluster, view.now, moment))

    def _markdown(self) -> str:
        assert self._view is not None
        assert self._view.history.story is not None
        return markdown(self._incident, self._view.snapshot.cluster_name, self._view.history.story.missing)

    def shown_text(self) -> str:
        return super().shown_text() if self._place.incident is None else self._markdown()

    @work
    async def action_export(self) -> None:
        """Write the incident as Markdown, to a new file, after a short wait for its unusual lines."""
        if (view := self._view) is None or (story := view.history.story) is None:
            return
        shown = self._incident
        name = time.strftime("incident-%Y%m%d-%H%M%S", time.localtime(shown.begin))

        def save() -> list[Path]:
            self._unusual.wait(EXPORT_WAITS_S)
            written = markdown(self._unusual.added(shown), view.snapshot.cluster_name, story.missing)
            return screenshot.save(name, {"md": written})

        self._unusual.want(story, shown)
        try:
            (path,) = await asyncio.to_thread(save)
        except OSError as error:
            self.show_end(Note(f"not saved: {error}", Tone.BAD))
        else:
            self.show_end(Note(f"saved as {path}"))
