"""The full-screen log view: the logs of this node, of another one, or of all nodes merged, and any file by name."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, NamedTuple

from textual import on
from textual.binding import Binding

from coroctl.analysis.history.lines.explain import explain
from coroctl.model import NodeStatus, label
from coroctl.tui.presenters.log import REWORDED, Brief
from coroctl.tui.screens.choice import Choice, ChoiceScreen
from coroctl.tui.screens.page import Details, Page
from coroctl_widgets import Keys, LogView, Note, Tone

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.control.access.interface import ClusterAccess, Log
    from coroctl.model import NodeId
    from coroctl.tui.view import View


class Moment(NamedTuple):
    """Where a log is to be opened."""

    at: float
    name: str
    """The log to open: corolistener or journal."""
    node: NodeId | None
    """Whose log; those of all nodes if it is None or cannot be reached."""


class LogScreen(Page):
    """Shows one of the cluster's logs at a time."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("1", "known('corolistener')", "corolistener", show=False, id="corolistener"),
        Binding("2", "known('corosync')", "corosync", show=False, id="corosync"),
        Binding("3", "known('journal')", "journal", show=False, id="journal"),
        Binding("w", "whose", "Other nodes", show=False, id="whose-log"),
    ]
    PLACE = "Log"

    def __init__(
        self,
        view: View | None,
        cluster: ClusterAccess,
        now: float,
        moment: Moment | None = None,
        *,
        at: float | None = None,
        only_problems: bool = False,
    ) -> None:
        """`now`: in seconds since 1970. Without a `moment`, follow the first log, or the problems of all nodes."""
        super().__init__(view)
        self._brief = Brief(now)
        self._logs = {(one.name, one.whose): one for one in cluster.logs(view.snapshot if view else None)}
        if at is not None:
            moment = Moment(at, "journal", None)
        self._moment = moment
        self._only_problems = only_problems
        widest = (("journal", "all nodes"), ("journal", "this node")) if only_problems else ()
        usual = next(self._logs[key] for key in (*widest, *self._logs) if key in self._logs)
        self._chosen = first = usual if moment is None else self._log_of(moment)
        self._origins = list(dict.fromkeys(whose for _, whose in self._logs))
        self._log = LogView(
            first.path,
            opened=first.open,
            explain=_explained,
            brief=self._brief,
            reworded=REWORDED,
            weight=self._brief.weigh,
            id="view",
        )

    def _log_of(self, moment: Moment) -> Log:
        snapshot = self._view.snapshot if self._view else None
        node = snapshot.node(moment.node) if snapshot else None
        whose = ["all nodes"]
        if snapshot is not None and node is not None and node.status is NodeStatus.JOINED:
            whose = [*["this node"] * (node.nodeid == snapshot.local), label(node), *whose]
        wanted = (*((moment.name, one) for one in whose), *(key for key in self._logs if key[0] == moment.name))
        return next((self._logs[key] for key in wanted if key in self._logs), next(iter(self._logs.values())))

    def on_mount(self) -> None:
        self.call_after_refresh(self._go_to_moment)
        if self._only_problems:
            self.call_after_refresh(self.action_problems)

    def action_problems(self) -> None:
        self._log.call_later(self._log.toggle_problems)  # The key may come before the view is mounted.

    def _go_to_moment(self) -> None:
        if self._moment is not None:
            self._log.go_to(self._moment.at)

    def parts(self) -> ComposeResult:
        yield Keys(order=("corolistener", "corosync", "journal", "whose-log", "problems"))
        yield self._log

    def show(self, view: View) -> None:
        super().show(view)
        self._brief.names = {node.nodeid: label(node) for node in view.snapshot.nodes}
        self._brief.now = view.now

    @on(LogView.LineSelected)
    def open_line(self, message: LogView.LineSelected) -> None:
        notes = [Note(message.text)]
        if (found := explain(message.text)) is None:
            notes += [Note(""), Note("coroctl has no explanation for this line", Tone.DIM)]
        else:
            for title, texts in (("Meaning", (found.means,)), ("Causes", found.causes), ("Next", found.next)):
                notes += [Note(""), *(Note(text, label=" " if place else title) for place, text in enumerate(texts))]
        self.app.push_screen(Details(self._view, "Log  ›  Line", tuple(notes)))

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable the keys of logs that the cluster does not have, and of the log that is shown."""
        if action == "known":
            if parameters == ("corolistener",) and self._view and not self._view.snapshot.is_for_corolistener:
                return False
            found = self._logs.get((str(parameters[0]), self._chosen.whose))
            return found is not None and found.path != self._log.path
        return len(self._origins) > 1 if action == "whose" else super().check_action(action, parameters)

    def action_known(self, name: str) -> None:
        self._open(name, self._chosen.whose)

    def action_whose(self) -> None:
        name, nodes = self._chosen.name, self._origins
        screen = ChoiceScreen("Show the log of", [Choice(one) for one in nodes], nodes.index(self._chosen.whose))
        self.app.push_screen(screen, lambda place: None if place is None else self._open(name, nodes[place]))

    def _open(self, name: str, whose: str) -> None:
        self._chosen = self._logs[name, whose]
        self._log.open(self._chosen.path, self._chosen.open)
        self.call_after_refresh(self._go_to_moment)


def _explained(line: str) -> tuple[str, str]:
    found = explain(line)
    return (found.means, f"Next: {found.next[0]}") if found else ("", "")
