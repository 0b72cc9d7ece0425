"""Which rows of a table are shown, and in which order. Pure."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl_widgets.table.columns import Cell, Row

_NUMBER = re.compile(r"(\d+)")


class Order(NamedTuple):
    """Sort by the column with this index. `up`: the smallest value first."""

    column: int
    up: bool = True


def chosen(rows: Sequence[Row], wanted: str) -> tuple[Row, ...]:
    """Return the rows that contain every word in some cell, ignoring case. A word after ``!`` must be in no cell."""
    words = wanted.casefold().split()
    return tuple(row for row in rows if all(_has(row, word) for word in words)) if words else tuple(rows)


def best_first(rows: Sequence[Row], wanted: str) -> tuple[Row, ...]:
    """Return the rows that match every word, also if it is abbreviated (``prm n3``), the closest match first."""
    words = wanted.casefold().split()
    scored = (([_distance(row, word) for word in words], row) for row in rows)
    found = [(sum(filter(None, distances)), row) for distances, row in scored if None not in distances]
    return tuple(row for _, row in sorted(found, key=lambda one: one[0]))


def _distance(row: Row, word: str) -> int | None:
    """Return how far a word is from the row's first cell; None if it does not match the row at all."""
    label = row.cells[0].text.casefold()
    letters = iter(label)
    tests: tuple[bool, ...] = (word == label, word in label.split(), f" {word}" in f" {label}", word in label)
    tests += (all(letter in letters for letter in word), any(word in cell.text.casefold() for cell in row.cells))
    return next((distance for distance, matches in enumerate(tests) if matches), None)


def _has(row: Row, word: str) -> bool:
    text = word.removeprefix("!")
    return any(text in cell.text.casefold() for cell in row.cells) is (text == word)


def ordered(rows: Sequence[Row], order: Order | None) -> tuple[Row, ...]:
    """Return the rows in this order. Rows with equal values keep their order."""
    if order is None:
        return tuple(rows)
    known = [row for row in rows if not row.cells[order.column].is_unknown]
    rest = [row for row in rows if row.cells[order.column].is_unknown]
    known.sort(key=lambda row: _key(row.cells[order.column]), reverse=not order.up)
    return (*known, *rest)


def _key(cell: Cell) -> tuple[float, list[tuple[int, str]]]:
    if cell.rank is not None:
        return cell.rank, []
    parts = _NUMBER.split(cell.text.casefold())
    return 0, [(int(part), "") if part.isdecimal() else (-1, part) for part in parts if part]
