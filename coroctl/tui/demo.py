"""The consoles of the demos. Each has a fixed line that says how to break the cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.tui.app import Console
from coroctl_widgets.line_widget import LineWidget, Piece, Tone
from coroctl_widgets.text import cells, fit

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from textual import events

    from coroctl.control.access.interface import ClusterAccess
    from coroctl.tui.profile import Profile
    from coroctl.tui.view import View
    from coroctl_widgets.line_widget import Line

GAP = "  "


class Control(NamedTuple):
    """A key of the simulation."""

    key: str
    label: str
    short_label: str
    press: Callable[[], None]
    is_in_force: Callable[[], bool] = lambda: False


class ControlLine(LineWidget):
    """Says that the cluster is simulated and why, and shows the controls. A click presses one."""

    DEFAULT_CSS = """
    ControlLine { height: 1; }
    """

    def __init__(self, controls: Sequence[Control], why: str) -> None:
        super().__init__()
        self._controls = controls
        self._title = f"SIMULATION ({why})" if why else "SIMULATION"

    def _parts(self) -> list[Line]:
        """Return the title, then each control. If room is short, the labels are shortened, and then the title."""
        buttons = [_button(control, control.label) for control in self._controls]
        if cells(self._title) + sum(map(_width, buttons)) > self.size.width:
            buttons = [_button(control, control.short_label) for control in self._controls]
        room = max(self.size.width - sum(map(_width, buttons)), 1)
        return [(Piece(fit(self._title, min(cells(self._title), room)), (Tone.STRONG.value,)),), *buttons]

    def line(self, y: int) -> Line:
        return tuple(piece for part in self._parts() for piece in part) if y == 0 else ()

    async def on_click(self, event: events.Click) -> None:
        title, *buttons = self._parts()
        left = _width(title)
        for place, button in enumerate(buttons):
            if left + len(GAP) <= event.x < left + _width(button):
                await self.app.run_action(f"control({place})")
            left += _width(button)


def _button(control: Control, label: str) -> Line:
    text = Piece(f" × {label}", (Tone.BAD.value,)) if control.is_in_force() else Piece(f" {label}")
    return Piece(GAP), Piece(control.key, (Tone.PRESS.value,)), text


def _width(line: Line) -> int:
    return sum(cells(piece.text) for piece in line)


class SimulationConsole(Console):
    def __init__(
        self,
        cluster: ClusterAccess,
        controls: Sequence[Control],
        profile: Profile,
        why: str = "",
        *,
        read_only: bool = False,
    ) -> None:
        """`why` is the reason why there is no real cluster, if the user wanted one."""
        notices = ["(demo) faults are injected until you act"]
        if why:
            notices.append(f"no real cluster: {why}")
        super().__init__(cluster, notices, profile=profile, read_only=read_only)
        self._controls = controls
        self._why = why
        for place, control in enumerate(controls):
            self.bind(control.key, f"control({place})", description=control.label, show=False)

    def fixed_line(self) -> ControlLine:
        return ControlLine(self._controls, self._why)

    def action_control(self, place: int) -> None:
        self._controls[place].press()
        self.follower.end_pause()

    def show_view(self, view: View) -> None:
        super().show_view(view)
        for screen in self.screen_stack:
            for line in screen.query(ControlLine):
                line.repaint()


class HintLine(LineWidget):
    DEFAULT_CSS = """
    HintLine { height: 1; }
    """

    def __init__(self, hint: str) -> None:
        super().__init__()
        self._hint = hint

    def line(self, y: int) -> Line:
        return (Piece(fit(self._hint, self.size.width), (Tone.STRONG.value,)),) if y == 0 else ()


class HintedConsole(Console):
    """The console of the real demo. It runs on a node, so the faults come from another terminal."""

    def __init__(
        self, cluster: ClusterAccess, notices: Sequence[str], hint: str, profile: Profile, *, read_only: bool
    ) -> None:
        super().__init__(cluster, notices, profile=profile, read_only=read_only)
        self._hint = hint

    def fixed_line(self) -> HintLine:
        return HintLine(self._hint)
