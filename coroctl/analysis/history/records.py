"""Read the events that a corolistener sends as lines of JSON."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from coroctl.analysis.history.values import Record

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from coroctl.model import NodeId


def records_of(node: NodeId, lines: Iterable[str]) -> Iterator[Record]:
    """Yield the events that a node has sent, and skip malformed lines."""
    for text in lines:
        try:
            told = json.loads(text)
            yield Record(
                node,
                int(told["id"]),
                told["time_us"] / 1e6,
                str(told["event"]),
                str(told["level"]),
                dict(told["details"]),
                told["actor"] or "",
                told["origin"] or "",
                str(told["line"]),
            )
        except (ValueError, KeyError, TypeError, RecursionError):
            continue
