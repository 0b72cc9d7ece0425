"""Format tables and their numbers as plain text. This module knows nothing about clusters."""

from __future__ import annotations

from collections.abc import Sequence


def table(header: Sequence[str], rows: Sequence[Sequence[str]], right: Sequence[int] = ()) -> list[str]:
    """Format a table, with two blanks between columns. `right` has the indexes of right-aligned columns."""
    lines = [list(header), *(list(row) for row in rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(header))]
    return [
        "  ".join(
            cell.rjust(width) if column in right else cell.ljust(width)
            for column, (cell, width) in enumerate(zip(line, widths, strict=True))
        ).rstrip()
        for line in lines
    ]


def latency(microseconds: int | None) -> str:
    """Return ``120 us``, ``1.2 ms``, or ``-`` for None."""
    if microseconds is None:
        return "-"
    return f"{microseconds} us" if microseconds < 1000 else f"{microseconds / 1000:.1f} ms"


def optional(value: int | None) -> str:
    """Return the number, or ``-`` for None."""
    return "-" if value is None else str(value)
