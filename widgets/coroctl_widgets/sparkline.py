"""A series of numbers, drawn as one bar per sample."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

BARS: Final = "▁▂▃▄▅▆▇█"
MISSING: Final = "×"
"""Stands for a missing sample, so that it does not look like a low one."""


def spark(samples: Sequence[float | None], width: int, top: float | None = None) -> str:
    """Return the last `width` samples as bars, the newest at the right. `top`: a full bar; None: the largest sample."""
    if width <= 0:
        return ""
    shown = samples[-width:]
    scale = top if top is not None else max((sample for sample in shown if sample is not None), default=0.0)
    return "".join(_bar(sample, scale) for sample in shown).rjust(width)


def _bar(sample: float | None, scale: float) -> str:
    if sample is None:
        return MISSING
    if scale <= 0:
        return BARS[0]
    return BARS[min(max(int(sample / scale * len(BARS)), 0), len(BARS) - 1)]
