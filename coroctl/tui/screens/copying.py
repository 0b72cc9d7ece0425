"""The base class that gives every screen and dialog the same key to copy what it shows."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, TypeVar

from textual.binding import Binding, BindingsMap

from coroctl.tui.keymap import UserKeysScreen

if TYPE_CHECKING:
    from textual.binding import BindingType
    from textual.dom import DOMNode

T = TypeVar("T")


class CopyingScreen(UserKeysScreen[T]):
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "copy", "Copy", show=False, id="copy"),
        Binding("ctrl+y", "copy", "Copy", show=False, id="copy-typing"),
    ]

    @property
    def _binding_chain(self) -> list[tuple[DOMNode, BindingsMap]]:
        """Hide the key with which a widget would copy only one of its lines."""
        return [
            (node, keys if node is self else BindingsMap(one for _, one in keys if one.id != "copy"))
            if "y" in keys.key_to_bindings
            else (node, keys)
            for node, keys in super()._binding_chain
        ]

    def shown_text(self) -> str:
        """Return the text to copy. A screen overrides this if it has a better one than that of its widgets."""
        from coroctl.tui.screen_text import text_of

        return text_of(self)

    def action_copy(self) -> None:
        self.app.copy_to_clipboard(self.shown_text())
