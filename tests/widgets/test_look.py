"""The table of colours: it can be read on its ground, says nothing by colour alone, and suits old terminals."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl_widgets import Ground, Look
from coroctl_widgets.look import signs

if TYPE_CHECKING:
    from rich.color_triplet import ColorTriplet
    from rich.style import Style

PAPER = {Ground.DARK: (14, 19, 26), Ground.LIGHT: (251, 251, 248)}
TEXTS = (
    *("strong", "muted", "ok", "warn", "err", "press", "hold", "fill-ok", "fill-warn", "fill-err", "fill-muted"),
    *(f"{part}-{tone}" for part in ("band", "ink") for tone in ("ok", "warn", "err", "muted")),
)


def light(colour: ColorTriplet | tuple[int, int, int]) -> float:
    """The relative luminance of WCAG 2."""
    parts = [part / 255 for part in colour]
    linear = [part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts]
    return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]


def contrast(style: Style, ground: Ground) -> float:
    assert style.color is not None
    assert style.color.triplet is not None
    behind = style.bgcolor.triplet if style.bgcolor is not None else PAPER[ground]
    assert behind is not None
    lights = sorted((light(style.color.triplet), light(behind)))
    return (lights[1] + 0.05) / (lights[0] + 0.05)


@pytest.mark.parametrize("ground", [Ground.DARK, Ground.LIGHT])
def test_every_text_can_be_read(ground: Ground) -> None:
    look = Look(ground, truecolor=True)
    assert not [word for word in TEXTS if contrast(look.style(word), ground) < 4.5]


@pytest.mark.parametrize("look", [Look(Ground.UNKNOWN, truecolor=True), Look(Ground.LIGHT)])
def test_unless_the_ground_is_dark_the_terminals_normal_colours_are_used(look: Look) -> None:
    """Debian 12's tmux does not report its background."""
    words = ("ok", "votes-ok", "warn", "err", "press", "hold", "strong")
    names = [getattr(look.style(word).color, "name", None) for word in words]
    assert names == ["green", "green", "yellow", "red", "cyan", "magenta", None]
    assert look.style("fill-warn").bgcolor is not None


def test_without_colours_trouble_is_bold_or_reversed() -> None:
    look = Look(Ground.DARK, truecolor=True, no_color=True)
    assert all(look.style(word).color is None and look.style(word).bgcolor is None for word in TEXTS)
    assert look.style("fill-warn").reverse
    assert look.style("band-err").reverse


def test_a_reversed_row_has_no_coloured_ground() -> None:
    style = Look(Ground.DARK).style("err", "row")
    assert (style.color, style.reverse, style.bold) == (None, True, True)


def test_signs_of_old_terminals() -> None:
    assert signs("xterm-256color", "de_DE.UTF-8") == {}
    assert "○ ★ ▌▁▃▓█ ━─".translate(signs("linux", "")) == "o ♦ >_.▒█ =─"
    assert "● ━╌┃ 名 é".translate(signs("xterm", "C")) == "* =.| ?? ?"
