"""Guesses which test files are nearest to a change. The guess decides only the order of tests, never whether one runs.

A lab test reaches the product through commands, so its imports say little. Instead, it is near to a changed file if
it has the words of that file's path: rare words count more than common ones, and its own path more than its text.
"""

from __future__ import annotations

import math
import re
from collections import Counter

_FADING = 0.95
"""How much a commit counts, relative to the next one."""
_IN_TEXT = 0.5
"""How much a word in a test file's text counts, relative to one in its path."""


def nearest_first(texts: dict[str, str], changes: list[list[str]]) -> list[str]:
    """Return those test files, given with their texts, that are near to any of the changes, given newest first."""
    in_path = {name: _words(name) for name in texts}
    anywhere = {name: in_path[name] | _words(text) for name, text in texts.items()}
    files_with = Counter(word for words in anywhere.values() for word in words)
    nearness: Counter[str] = Counter()
    for age, changed_files in enumerate(changes):
        for changed in changed_files:
            rarity = {word: math.log((len(texts) + 1) / (files_with[word] + 1)) for word in _words(changed)}
            for name in texts:
                shared = sum(
                    rarity[word] * (1 if word in in_path[name] else _IN_TEXT) for word in rarity.keys() & anywhere[name]
                )
                likeness = 2 if name == changed else shared / (sum(rarity.values()) or 1)
                nearness[name] = max(nearness[name], likeness * _FADING**age)
    return [name for name, near in nearness.most_common() if near > 0]


def _words(text: str) -> set[str]:
    return {word.removesuffix("s") for word in re.findall(r"[a-z]{2,}", text.lower())} - {"py", "md"}
