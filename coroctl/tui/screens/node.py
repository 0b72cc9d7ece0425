"""The screen of one node: the answers in full, its links, its host, its part in the cluster, and its log."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

from textual.containers import VerticalScroll

from coroctl.errors import CoroctlError
from coroctl.model import label
from coroctl.tui.presenters import alarms, answers, links
from coroctl.tui.presenters import node as node_facts
from coroctl.tui.screens.answers_panel import AnswersPanel, action_words, fitted
from coroctl.tui.screens.log_panel import LogPanel
from coroctl.tui.screens.page import NodeActing
from coroctl_widgets import Heading, LiveTable, Note, Notes, Tone

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.control.access.interface import ClusterAccess
    from coroctl.model import Node, NodeId
    from coroctl.sources.host.types import Host
    from coroctl.tui.forecasts import Forecaster
    from coroctl.tui.live_log import LiveLog
    from coroctl.tui.view import View

LOOK_S = 2.0
"""Seconds between two reads of the host's state while the screen is visible.

A read takes 20 ms, on a thread of this process or on the other node.
"""
MOST_LINKS = 8
"""Those that are down come first, and the title counts all."""


class NodeScreen(NodeActing):
    """Shows one node by its ID, also after the node has left the configuration."""

    CSS = """
    #page { height: 1fr; scrollbar-size: 0 0; }
    NodeScreen #answers, NodeScreen #live-log { margin-top: 1; min-height: 4; }
    NodeScreen #links { height: 2; }
    #warnings, #services, #machine, #host { display: none; }
    """

    def __init__(
        self,
        node: NodeId,
        view: View | None,
        cluster: ClusterAccess,
        forecaster: Forecaster,
        live: LiveLog,
        *,
        actions: bool = False,
    ) -> None:
        super().__init__(view, actions=actions)
        self._node = node
        self._look = cluster.host_reader(view.snapshot, node) if view else None
        self._past: deque[Host] = deque(maxlen=60)
        self._forecaster = forecaster
        self._answers = AnswersPanel()
        self._log = LogPanel(live)
        self._facts = Notes(id="facts")
        self._warnings = Notes(id="warnings")
        self._links_title = Heading("Links")
        self._links = LiveTable((), id="links")
        self._host = Heading("Host", id="host")
        self._services = Notes(id="services")
        self._machine = Notes(id="machine")
        self._links.can_focus = False

    def parts(self) -> ComposeResult:
        with VerticalScroll(id="page"):
            yield self._answers
            yield self._warnings
            yield self._links_title
            yield self._links
            yield self._host
            yield self._services
            yield self._machine
            yield Heading("In the cluster")
            yield self._facts
            yield self._log

    def action_problems(self) -> None:
        self._log.toggle_problems()
        self._log.scroll_visible(animate=False)

    def chosen(self) -> Node | None:
        """Return the screen's node, or None if it is not in the configuration any more."""
        return self._view.snapshot.node(self._node) if self._view is not None else None

    @property
    def place(self) -> str:
        node = self.chosen()
        return label(node) if node else f"node {self._node}"

    def on_mount(self) -> None:
        if self._look is not None:
            self.read_often(LOOK_S, self._look, self._show_host)

    def show(self, view: View) -> None:
        super().show(view)
        snapshot = view.snapshot
        node = snapshot.node(self._node)
        if node is None:
            self._links.set_rows(())
            return
        self._log.node = label(node)
        self._log.show(view)
        self._facts.show_lines((*node_facts.facts(snapshot, node), *node_facts.incidents(view, node)))
        self._warnings.show_lines(alarms.whole(answers.concerning(view, node)))
        self._show_links(view, node)
        if self._look is None:
            text = f"Services and load of {label(node)} are not available from here"
            self._show_services((node_facts.line("host", text, Tone.DIM),))

    def show_age(self, view: View | None) -> None:
        super().show_age(view)
        notes: tuple[Note, ...] = (Note(f"node {self._node} is no longer in the configuration", Tone.WARN),)
        asked = answers.questions(self.chosen())
        if view is not None and (node := self.chosen()) is not None:
            known = self._forecaster.ask(self, view.snapshot, asked, lambda: self.show_age(view))
            below = ("Problem", "Next") if answers.concerning(view, node) else ()
            notes = tuple(one for one in answers.of_node(view, node, known) if one.label not in below)
        self._answers.styles.height = 1 + len([*fitted(notes, self.app.size.width - 4, len(notes) * 3)])
        keys = {**action_words(self.offers(), view.alarms if view else ()), "ssh": "Log in"}
        self._answers.show(self.place, notes, keys, self._forecaster.age(asked))

    def _show_links(self, view: View, node: Node) -> None:
        columns, rows, self._links_title.value = links.table(view.snapshot, view.samples, node.nodeid)
        self._links.set_empty(links.no_links(view.snapshot))
        self._links.set_table(columns, rows)
        self._links.styles.height = min(max(len(rows), 1), MOST_LINKS) + 1

    def _show_services(self, notes: tuple[Note, ...]) -> None:
        self._host.display = True
        self._services.show_lines(notes)

    def _show_host(self, host: Host | CoroctlError) -> None:
        if isinstance(host, CoroctlError):
            assert self._view is not None
            why = node_facts.unavailable(self._view.snapshot, self._node, host)
            self._machine.show_lines(())  # old data must not pass for current data
            self._show_services((node_facts.line("host", f"no data: {why}", Tone.WARN),))
            return
        self._past.append(host)
        self._show_services(node_facts.services(host))
        self._machine.show_lines((*node_facts.courses(self._past), *node_facts.host(host)))
