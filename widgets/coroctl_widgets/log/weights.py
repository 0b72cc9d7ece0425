"""The severity of a log's lines by patterns that the owner of a widget chooses."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl_widgets.logfile.levels import _BAD, _LEVELS, _WARN, STATED, Weight, weigh

if TYPE_CHECKING:
    import re
    from collections.abc import Callable


def weigher(bad: re.Pattern[str] | None, warn: re.Pattern[str] | None) -> Callable[[str], Weight]:
    """Return a function like `weigh`. A pattern replaces the usual words; a level that the line states still wins."""

    def by_patterns(text: str) -> Weight:
        stated = STATED.match(text)
        if stated is not None and stated[1] in _LEVELS:
            return _LEVELS[stated[1]]
        if (bad or _BAD).search(text):
            return Weight.BAD
        return Weight.WARN if (warn or _WARN).search(text) else Weight.NORMAL

    return by_patterns if bad or warn else weigh
