"""Shorten a log line for the screen. Pure. The search process imports this module, so it avoids Textual."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.lines.readable import readable
from coroctl.words import exact
from coroctl_widgets.text import Align, fit

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.model import NodeId

LEAST_NAME, MOST_NAME = 5, 16
"""Cells for the names of nodes."""
TIME: Final = len("12-31 23:59:59")
REWORDED: Final = (
    r"\.\d{3}[+-]\d\d:\d\d [a-z]+ \S+ \d+ [a-z]",
    r"\d{4}-[\dT:.+-]+| \d+ (?=[a-z-]+(?: [\w-]+=|$))|(?:_ms|request|ring|tenure|configuration)=[\d./]+",
)
"""Finds corolistener's own lines, whose sentences have words that the file lacks, and their times and counters."""


class Brief:
    """Returns a line as its time, its node and a sentence. It can be pickled."""

    def __init__(self, now: float) -> None:
        self.now = now
        self.names: Mapping[NodeId, str] = {}

    def __call__(self, line: str) -> str:
        parts = readable(line, self.names, self.now)
        when = "" if parts.at is None else exact(parts.at, self.now)
        width = min(max([LEAST_NAME, *map(len, self.names.values())]), MOST_NAME)
        return f"{when:<{TIME}}  {fit(parts.who, width, Align.NAME)}  {parts.text}"
