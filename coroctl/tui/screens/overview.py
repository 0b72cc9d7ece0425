"""The first screen: the verdict, nodes, resources, the answers for the selected row, recent events, and the log."""

from __future__ import annotations

import asyncio
from collections import Counter
from importlib import import_module
from typing import TYPE_CHECKING, ClassVar

from textual import on
from textual.binding import Binding
from textual.containers import Horizontal, Vertical
from textual.events import DescendantFocus

from coroctl.analysis import workloads
from coroctl.changes import ChangeKind
from coroctl.errors import CoroctlError
from coroctl.model import NodeId, label
from coroctl.tui.forecasts import Forecaster
from coroctl.tui.layout import ALL, BRIEF_ANSWERS, Heights, share
from coroctl.tui.live_log import LiveLog
from coroctl.tui.messages import Opened
from coroctl.tui.presenters import history, overview, time_lines, vms
from coroctl.tui.presenters.band import FRESH_S
from coroctl.tui.screens.answers_panel import AnswersPanel, action_words
from coroctl.tui.screens.log_panel import LogPanel
from coroctl.tui.screens.page import HIGH, WIDE, NodeActing, hints
from coroctl.tui.screens.resource_panel import ResourcePanel
from coroctl.words import plural
from coroctl_widgets import Heading, LiveTable, NodeMap, Note, TimeLines, Tone
from coroctl_widgets.band import Form

if TYPE_CHECKING:
    from collections.abc import Mapping

    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.analysis.history.values import History
    from coroctl.analysis.vms import VmList
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.model import Node
    from coroctl.tui.messages import CommandsWanted
    from coroctl.tui.view import View
    from coroctl_widgets import Row

FOOT = 2
"""The last action's note and the keys take a line each."""
BESIDE = 44
"""Cells that the VMs take from the events."""
LOOK_S = 5.0
"""Seconds between two reads of the VMs, while this screen is visible and has room for them."""
MOST_VMS = 200
"""With more VMs, only the VM screen reads their list."""


def _vm_position(view: View) -> object:
    return view.snapshot.vm_summary and view.snapshot.vm_summary.position


class Overview(NodeActing):
    """Shows the newest view, and what has happened in the last day."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("slash", "filter", "Filter", show=False, key_display="/", id="filter"),
    ]
    FORMER_KEYS: ClassVar[Mapping[str, str]] = {"nodes": "next-part", "events": "history", "whole-log": "log"}

    CSS = """
    #map, #also, #also-title, #guests, #time-lines, #lane { display: none; }
    #map { margin: 1 0; }
    #time-lines { margin-top: 1; }
    #lane { height: 1; }
    #past-title, #vms-title { margin-top: 0; }
    #nodes { height: 4; }
    #past { width: 1fr; }
    #guests { width: 41; margin-left: 3; }
    """

    def __init__(self, cluster: ClusterAccess, past: History, now: float, *, actions: bool = False) -> None:
        """`past`: the events that are known at the time `now`, before the first view."""
        super().__init__(None, actions=actions)
        self._nodes_title = Heading("Nodes", id="nodes-title")
        self._map = NodeMap(id="map")
        self._nodes_table = LiveTable(
            overview.columns(None), empty="waiting for corosync ...", arranged=True, id="nodes"
        )
        self._resources = ResourcePanel(in_full=False)
        self._resources.display = False
        self._also_title = Heading("Other alarms", id="also-title")
        self._also = LiveTable(history.BRIEF, id="also")
        self._lines = TimeLines(id="time-lines")
        self._lane = TimeLines(id="lane")
        """The master's time line alone, if there is no room for all."""
        self._told: tuple[History, int] | None = None
        self._rows: dict[int, list[Row]] = {}
        """The recent events, by the height of their list."""
        self._drawn: time_lines.Present | None = None
        self._past_title = Heading("Recent events", id="past-title")
        self._events = LiveTable(history.BRIEF, history.recent(past, now), newest_last=True, id="events")
        self._lower = Horizontal()
        self._guests = Vertical(id="guests")
        self._vms_title = Heading("VMs", id="vms-title")
        self._vms = LiveTable(vms.BRIEF, id="vms")
        self._answers = AnswersPanel()
        self._nodes_table.moved = self._resources.table.moved = self._follow_cursor
        self._can_answer: bool | None = None
        """Whether the code for the answers is loaded; None until it is needed."""
        self._aged: View | None = None
        """The view with its present age."""
        self._heights = Heights()
        self._hints: dict[str, tuple[Note, ...]] = {}
        for one in (self._also, self._events, self._vms):
            one.can_focus = False
        self._cluster = cluster
        self.forecaster = Forecaster(cluster)
        """The forecasts of this cluster, which the other screens share."""
        self.live_log = LiveLog(cluster, lambda: self.call_later(self._show_log))
        self._log = LogPanel(self.live_log)

    def parts(self) -> ComposeResult:
        yield self._nodes_title
        yield self._map
        yield self._nodes_table
        yield self._resources
        yield self._answers
        yield self._also_title
        yield self._also
        yield self._lines
        with self._lower:
            with Vertical(id="past"):
                yield self._past_title
                yield self._lane
                yield self._events
            with self._guests:
                yield self._vms_title
                yield self._vms
        yield self._log

    def on_mount(self) -> None:
        self.set_focus(self._nodes_table)
        self._past_title.value = self._leads_to("history", "History")
        self._look_again = self.read_often(LOOK_S, self._cluster.vm_list, self._show_vms, self._wants_vms)

    def on_unmount(self) -> None:
        self.live_log.stop()

    def _load_once(self) -> None:
        if self._can_answer is None and self._view is not None and self.is_running:
            self._can_answer = False
            self.call_after_refresh(self.run_worker, self._load, name="loads answers")

    async def _load(self) -> None:
        """Import on a thread, and only then read the logs, so that the first view of the cluster waits for neither."""
        await asyncio.to_thread(import_module, "coroctl.tui.presenters.answers")
        self._can_answer = True
        if self._view is not None and self.is_running:
            self.live_log.follow(self._view)
            self._answer_again()

    def _show_log(self) -> None:
        for screen in (one for one in self.app.screen_stack if one.is_current):
            for panel in screen.query(LogPanel):
                panel.update()

    def action_problems(self) -> None:
        if self._heights.log < 2:
            super().action_problems()
        else:
            self._log.toggle_problems()
            self.make_room()
            self._answer()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Leave `q` to the application: from here it ends the console."""
        return False if action == "leave" else super().check_action(action, parameters)

    def show_update(self, view: View, *, covered: bool = False) -> None:
        """Show a new view: now or, if another screen covers this one (`covered`), when that screen closes.

        Textual repaints the upper screen for every change below it, even if the change cannot be seen.
        """
        before, self._view = self._view, view
        if not covered and self.is_running:  # a last update may come while the application ends
            self.show(view)
        if self.is_running and (before is None or _vm_position(before) != _vm_position(view)):
            self._look_again()
        self._load_once()
        if self._can_answer and self.is_running:
            self.live_log.follow(view)

    def on_descendant_blur(self) -> None:
        """A table loses the focus when it is hidden, even for a moment."""
        if self.focused is None and self.app.app_focus and not self.has_class("-tiny"):
            self.set_focus(self._nodes_table)

    def on_screen_resume(self) -> None:
        if self._view is not None:
            self.show(self._view)

    def show(self, view: View) -> None:
        if self._aged is not None and self._aged.snapshot is view.snapshot:  # a resize makes it no younger
            view = view._replace(age=max(view.age, self._aged.age))
        self._aged = view
        self._view, snapshot = view, view.snapshot
        hint = self._leads_to("next-part", "Select") if snapshot.manager and self.app.size.width >= 80 else ()
        self._resources.show(view, self.app.size.width, *(hint and (Note("   "), *hint)))
        table = self._nodes_table
        table.set_empty(overview.nothing(snapshot))
        table.set_table(overview.columns(snapshot), overview.rows(view, self._located()))
        self._guests.display = self._wants_vms() and bool(self.vm_list and self.vm_list.vms)
        self.make_room()
        self._log.show(view)
        self._load_once()
        self._answer()
        super().show_age(self._aged)

    def show_age(self, view: View | None) -> None:
        before, self._aged = self._aged, view
        if any(one and one.age > FRESH_S for one in (before, view)):
            self._answer()
        super().show_age(view)

    def _answer_again(self) -> None:
        self._answer()
        super().show_age(self._aged)

    def _follow_cursor(self) -> None:
        self.forecaster.await_cursor()
        self._answer()

    @on(DescendantFocus)
    def _answer(self) -> None:
        """Show the answers for the selected row, and ask for the forecasts that are missing."""
        if (view := self._aged) is None or not self._can_answer:
            return
        from coroctl.tui.presenters import answers, what_if

        snapshot, on_resource = view.snapshot, self.focused is self._resources.table
        node = None if on_resource or self.has_class("-tiny") else self.chosen()
        is_brief = self._heights.answers <= BRIEF_ANSWERS
        own = answers.questions(node)[: 1 if is_brief else None]
        asked = own if is_brief else [*own, *answers.failures(snapshot, self._located())]
        known = self.forecaster.ask(self, snapshot, asked, self._answer_again, is_thrifty=is_brief)
        self._at_stake = what_if.is_at_stake([known.get(one) for one in asked if one.lost], before=self._at_stake)
        keys = {"actions": "Commands"} if self.offers_commands else {}
        if node is not None:
            # The menu and the node's screen name the pause. Here it would displace the forecast's age.
            actions = [action for action in self.offers() if action is not ChangeKind.PAUSE]
            keys |= {**action_words(actions, view.alarms), "what-if": "What if", "open": "Details"}
            keys |= {"ssh": "Log in"} if snapshot.views or node.nodeid != snapshot.local else {}
            notes = answers.of_node(view, node, known, self.vm_list)
            self._answers.show(
                label(node), answers.in_brief(view, notes) if is_brief else notes, keys, self.forecaster.age(own)
            )
        elif on_resource and (one := workloads.find(snapshot.manager, self._resources.table.cursor_key)):
            self._answers.show(one.label, answers.of_resource(view, one), {**keys, "open": "Details"})
        else:
            self._answers.show("", (), {})

    def _located(self) -> Mapping[NodeId, int]:
        """Return the number of VMs on each node, if this screen has read them, or that of resources."""
        snapshot = self._view.snapshot if self._view else None
        if snapshot and snapshot.manager and snapshot.mastership is None and self._resources.needed:
            return workloads.counts(snapshot.manager, snapshot.nodes)
        return Counter(one.node for one in self.vm_list.vms if one.node is not None) if self.vm_list else {}

    @on(LiveTable.Filtered)
    def filter_both(self, message: LiveTable.Filtered) -> None:
        """Apply one filter to nodes and resources. When it is complete, the cursor goes where the matches are."""
        tables = (self._nodes_table, self._resources.table)
        typed, other = tables if message.table is self._nodes_table else tables[::-1]
        other.filter_like(typed)
        self.make_room()
        self._answer()
        if other.rows and not typed.rows and not typed.is_typing:
            self.set_focus(other)

    def make_room(self) -> None:
        """Give each panel its lines. None of them depends on the cursor."""
        if (view := self._view) is None:
            return
        if self._drawn != (present := time_lines.present(view)):
            self._drawn = present
            self._lines.value, self._lane.value = time_lines.timeline(present), time_lines.brief(present)
        is_many = len(view.snapshot.nodes) > overview.MANY and self.band.form is Form.LARGE
        self._map.value = overview.dots(view.snapshot) if is_many else ()
        top, others = int(self.size.height >= HIGH), len(view.alarms[1:])
        wanted = Heights(
            nodes=self._nodes_table.needed + 1,
            map=(self._map.lines_at(self.size.width - 4) + 2) * is_many,
            resources=self._resources.needed,
            answers=overview.answer_lines(view.snapshot),
            alarms=others and others + 1,
            lanes=(self._lines.needed + 1) * bool(self._lines.value.lanes),
            events=1 + max(len(self._recent(view, ALL)), len(self._vms.rows) * self._guests.display, 1),
            log=ALL,
            gaps=3 + bool(others),
        )
        room = self.room - top
        given = share(room, wanted, log_first=self._log.only_problems)
        if (given, top) != (self._heights, self._nodes_title.styles.margin.top):
            self._heights = given
            self._place(given, top)
        self._resources.fit(given.resources)
        if self.focused is self._resources.table and not self._resources.display:
            self.set_focus(self._nodes_table)
        self._count(view, others, max(given.alarms - 1, 0))
        self._events.set_rows(self._recent(view, max(given.events - 1, 1)))

    def _place(self, given: Heights, top: int) -> None:
        self._lane.display = given.lanes == 1
        for part, height in (
            (self._map, given.map - 2),
            (self._nodes_table, max(given.nodes - 1, 1)),
            (self._answers, given.answers),
            (self._also_title, min(given.alarms, 1)),
            (self._also, given.alarms - 1),
            (self._lines, given.lanes - 1),
            (self._lower, given.events and given.events + (given.lanes == 1)),
        ):
            part.display, part.styles.height = height > 0, max(height, 0)
        self._log.display = given.log > 0
        titled = [one for one in (self._answers, self._also_title, self._lower, self._log) if one.display]
        gaps = [(one, place < given.gaps) for place, one in enumerate(titled)]
        for one, gap in ((self._nodes_title, top), *gaps):
            one.styles.margin = (int(gap), 0, 0, 0)

    def _count(self, view: View, others: int, listed: int) -> None:
        """List the alarms that the band does not show, and count those for which there is no room."""
        self._also.set_rows(overview.more(view, listed))
        missing = (Note(f"{plural(others - listed, 'more alarm')}   ", Tone.WARN),) * (others > listed)
        if listed:
            self._also_title.value, missing = (*missing, *self._leads_to("alarms", "Alarms")), ()
        width = self.app.size.width - sum(len(one.text) for one in missing)
        self._nodes_title.value = (*missing, *overview.count(view.snapshot, width))

    def _recent(self, view: View, lines: int) -> list[Row]:
        width = self.size.width - (4 if self.size.width >= WIDE else 2) - BESIDE * self._guests.display
        if self._told != (view.history, width):
            self._told, self._rows = (view.history, width), {}
        if lines not in self._rows:
            self._rows[lines] = history.recent(view.history, view.now, view.snapshot, lines, width)
        return self._rows[lines]

    def _leads_to(self, name: str, place: str) -> tuple[Note, ...]:
        """Return the hint at the key that opens a screen; nothing if the user has given that key away."""
        if self.is_running and not self._hints.get(name):
            self._hints[name] = hints(self, {name: place}, ALL)
        return self._hints.get(name, ())

    def _wants_vms(self) -> bool:
        """Whether there are some, but not too many, and room for them."""
        summary = self._view.snapshot.vm_summary if self._view else None
        return summary is not None and 0 < summary.managed <= MOST_VMS and self.size.width >= WIDE

    def _show_vms(self, found: VmList | CoroctlError) -> None:
        self.vm_list = None if isinstance(found, CoroctlError) else found
        if self.vm_list is not None and self._view is not None:
            self._vms_title.value = vms.count(self.vm_list)
            self._vms.set_rows(vms.brief(self.vm_list, self._view.snapshot))
            self.show(self._view)

    @on(LiveTable.RowSelected, "#nodes")
    def open_node(self, message: LiveTable.RowSelected) -> None:
        self.post_message(Opened(NodeId(int(message.key))))

    def chosen(self) -> Node | None:
        """Return the node under the cursor."""
        nodes = self._view.snapshot.nodes if self._view is not None else ()
        return next((one for one in nodes if str(one.nodeid) == self._nodes_table.cursor_key), None)

    def commands_wanted(self) -> CommandsWanted | None:
        return self._resources.commands_wanted() if self.focused is self._resources.table else super().commands_wanted()

    def action_filter(self) -> None:
        """Focus the node table and open its filter at once, so that keys typed ahead go into the filter."""
        self.set_focus(self._nodes_table)
        self._nodes_table.action_filter()
