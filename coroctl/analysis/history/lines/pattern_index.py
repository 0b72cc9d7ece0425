"""Find the first of many regular expressions that matches a line, without trying them all.

Every match of an expression contains one of a few literal texts, which are read from its syntax tree. An expression is
tried only on lines that contain such a text, and most texts are found by looking up the line's words in a dictionary.

Python's parser of expressions is private. Where it is missing or works differently, every expression is tried.
"""

from __future__ import annotations

import re
from importlib import import_module
from itertools import groupby
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable

_PROBES = {
    r"^a\.b(?P<name>c)\d+": ["a.b"],
    r"a(?P<name>bc|def)": ["bc", "def"],
    r"a(?:bcd|)": ["a"],
    r"a(?:bcd)?(?:efg)*(?:hij){0,2}": ["a"],
    r"a(?!bcd)(?<!efg)[^h][ij]": ["a"],
    r"a(?i:bcd)": ["a"],
    r"(?i)abc": [""],
}
"""Expressions with their required texts. A parser that gives other results is not used."""


class PatternIndex:
    """Gives the same results as `re.search` with each expression in turn."""

    def __init__(self, patterns: Iterable[str]) -> None:
        self._patterns = list(patterns)
        self._compiled: dict[int, re.Pattern[str]] = {}
        self._by_word: dict[str, list[tuple[int, str]]] = {}
        self._wordless: list[tuple[int, str]] = []
        is_known = all(_texts(probe) == texts for probe, texts in _PROBES.items())
        for number, pattern in enumerate(self._patterns):
            for text in _texts(pattern) if is_known else [""]:
                word = _word(text)
                (self._by_word.setdefault(word, []) if word else self._wordless).append((number, text))
        self._words = frozenset(self._by_word)
        self._any_wordless = re.compile("|".join(sorted({re.escape(text) for _, text in self._wordless})))

    def search(self, line: str) -> tuple[int, re.Match[str]] | None:
        """Return the position of the first expression that matches, and its match."""
        numbers = [number for number, text in self._wordless if text in line] if self._any_wordless.search(line) else []
        for word in self._words.intersection(line.split(" ")):
            for number, text in self._by_word[word]:
                if text in line:
                    numbers.append(number)
        for number in sorted(numbers):
            if number not in self._compiled:  # most are never needed, and compiling all would delay the first answer
                self._compiled[number] = re.compile(self._patterns[number])
            if found := self._compiled[number].search(line):
                return number, found
        return None


def _texts(pattern: str) -> list[str]:
    """Return texts of which every match contains at least one. If nothing is certain, that is the empty text."""
    try:
        parser = import_module("re._parser")
        tree = parser.parse(pattern)
        return [""] if tree.state.flags & re.IGNORECASE else _required(parser, tree)
    except Exception:  # noqa: BLE001 (a private module may fail in any way)
        return [""]


def _required(parser: Any, tree: Any) -> list[str]:
    """Return `_texts` for a part of the syntax tree."""
    choices = [[""]]
    for kind, run in groupby(tree, lambda node: node[0]):
        values = [value for _, value in run]
        if kind is parser.LITERAL:
            choices.append(["".join(map(chr, values))])
        elif kind is parser.SUBPATTERN:
            choices += [_required(parser, inner) for _, flags, _, inner in values if not flags & re.IGNORECASE]
        elif kind is parser.BRANCH:
            choices += [[text for branch in branches for text in _required(parser, branch)] for _, branches in values]
    return max(choices, key=lambda texts: min((len(text) > 5 and bool(_word(text)), len(text)) for text in texts))


def _word(text: str) -> str:
    """Return the longest word that has a space on both sides, or the empty text."""
    return max(text.split(" ")[1:-1], key=len, default="")
