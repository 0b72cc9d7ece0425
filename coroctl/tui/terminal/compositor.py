"""Render only the widgets on the lines that have changed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual._compositor import Compositor

if TYPE_CHECKING:
    from collections.abc import Iterator

    from textual.geometry import Region
    from textual.strip import Strip


class LineCompositor(Compositor):
    """Textual also renders their siblings and discards the result, so each panel would slow every key down."""

    def _get_renders(self, crop: Region | None = None) -> Iterator[tuple[Region, Region, list[Strip]]]:
        for widget, (region, clip) in self.visible_widgets.items():
            shown = region.intersection(clip)
            is_needed = not crop or (crop.overlaps(clip) and shown.y < crop.bottom and crop.y < shown.bottom)
            if shown and is_needed:
                yield region, clip, widget.render_lines(shown.translate(-region.offset))
