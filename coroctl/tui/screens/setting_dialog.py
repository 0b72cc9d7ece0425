"""The dialogs that change a setting as ``coroctl conf set`` does: the list of settings, and the change of one."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from coroctl.changes import ChangeKind
from coroctl.control.operations import setting_request
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.tui.messages import Wanted
from coroctl.tui.presenters import settings
from coroctl.tui.screens.change_dialog import ActionScreen
from coroctl.tui.screens.choice import Choice, ChoiceScreen
from coroctl_widgets.text import fit

if TYPE_CHECKING:
    from collections.abc import Callable

    from textual.dom import DOMNode

    from coroctl.control.access.interface import ClusterAccess
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import Configuration
    from coroctl.tui.view import View
    from coroctl_widgets import ConfirmContent

KEYS: Final = tuple(settings.MEANINGS)
VALUE_CELLS: Final = 14


class _Values:
    """The present values. The file is read on a thread, and again when it has changed."""

    def __init__(self, cluster: ClusterAccess) -> None:
        self._cluster = cluster
        self._file: Configuration | None = None
        self._values: dict[str, str] = {}

    def __getitem__(self, key: str) -> str:
        return self._values.get(key, "unknown")

    def follow(self, screen: DOMNode, view: View, then: Callable[[], object]) -> None:
        async def read() -> None:
            assert file is not None
            self._values = settings.values(await asyncio.to_thread(self._cluster.configuration, file.file))
            then()

        if (file := view.snapshot.configuration) not in (None, self._file):
            self._file = file
            screen.run_worker(read(), exclusive=True)


class SettingsScreen(ChoiceScreen):
    """Returns the place of a setting in `KEYS`."""

    def __init__(self, cluster: ClusterAccess, view: View) -> None:
        super().__init__(f"Change a setting: one of {len(KEYS)}", (), finder=True)
        self._values, self._first = _Values(cluster), view
        self._list()

    def on_mount(self) -> None:
        self.show(self._first)

    def show(self, view: View) -> None:
        self._values.follow(self, view, self._list)

    def _list(self) -> None:
        choices = (Choice(key, f"{fit(self._values[key], VALUE_CELLS)} {settings.MEANINGS[key]}") for key in KEYS)
        self._offer(dict(enumerate(choices)))


class SettingScreen(ActionScreen):
    def __init__(self, cluster: ClusterAccess, key: str, view: View) -> None:
        self._values, self._first = _Values(cluster), view
        super().__init__(cluster, Wanted(ChangeKind.SET, NodeId(0), key, None), ChangeKind.SET, view)

    def on_mount(self) -> None:
        self.show(self._first)

    def show(self, view: View) -> None:
        super().show(view)
        self._values.follow(self, view, self._follow)

    def _question(self) -> ConfirmContent:
        return settings.value_dialog(self._of, self._values[self._of], self._wrong)

    def _with_value(self, typed: str) -> OperationRequest:
        is_default = typed == settings.DEFAULT
        return setting_request(self._of, "" if is_default else typed, default=is_default)

    def _looked(self, found: PreflightResult | CoroctlError, before: object) -> None:
        """Ask for another value if lint rejects this one."""
        failing = () if isinstance(found, CoroctlError) else found.failing(())
        if wrong := next((one.reason for one in failing if one.name == "file"), ""):
            self._ask_again(wrong)
        else:
            super()._looked(found, before)
