"""Find the tasks that a word or a whole question means. Pure."""

from __future__ import annotations

import re
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from coroctl.changes import Risk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.catalogue.tasks import Task

_FILLER: Final = re.compile(
    "a|an|and|are|at|be|can|cluster|coroctl|did|do|does|for|from|has|have|how|i|in|is|it|may|me|my|need|nodes?|now|of|"
    "on|or|our|over|please|s|see|should|show|that|the|there|this|to|want|was|we|what|when|which|with"
)
_QUESTIONS: Final = frozenset({"why", "who", "what", "when", "which", "where", "is", "was", "did"})
_DANGEROUS: Final = (Risk.RUNS_TWICE, Risk.LOSES_DATA, Risk.ONE_COPY)
_MEANT, _RELATED, _BEGUN, _GUESSED = 8, 5, 3, 1
"""The scores of a word."""


def search(text: str, tasks: Sequence[tuple[Task, str]]) -> list[int]:
    """Return the indexes of the tasks that match most words, the best first. Each comes with the name of its subject.

    A name in the text excludes the tasks about others. A task that can lose data is first only if its verb was typed.
    """
    kinds = {task for task, _ in tasks}
    words, named = _read(text, kinds, {name for _, name in tasks if name})
    is_question = not _QUESTIONS.isdisjoint(text.casefold().split()[:1])
    scores: dict[Task, list[int]] = {task: [] for task in kinds}
    for word in words:
        of_word = {task: _score(word, task) for task in kinds}
        least = _BEGUN if max(of_word.values(), default=0) > _GUESSED else _GUESSED
        for task in (task for task in kinds if of_word[task] >= least):
            scores[task].append(of_word[task])
    found = []
    for index, (task, name) in enumerate(tasks):
        if (scores[task] if words else name in named) and (name in named or not (name and named)):
            is_unasked = bool(
                task.change and task.change.risk in _DANGEROUS and task.change.verb.split("-")[0] not in words
            )
            is_change = bool(task.change) and (is_question or not words)
            score = sum(scores[task]) + (name in named) * (1 + (task.title == "{}"))
            found.append((is_unasked, is_change, -len(scores[task]), -score, index))
    found.sort()
    return [one[-1] for one in found] if found and not found[0][0] else []


def _read(text: str, tasks: set[Task], names: set[str]) -> tuple[list[str], set[str]]:
    """Return the telling words of a text, and the names in it. A name may be abbreviated if it is no task's word."""
    words: list[str] = []
    named: set[str] = set()
    for typed in (one.strip("?!.,:\"'") or one for one in text.casefold().split()):
        found = {name for name in names if typed in name.casefold().split()}
        is_word = _FILLER.fullmatch(typed) or any(_score(typed, task) > _GUESSED for task in tasks)
        if not found and not is_word:
            found = {name for name in names if typed in name.casefold()}
            found = found or {name for name in names if not typed.isalpha() and _abbreviates(typed, name.casefold())}
        named |= found
        words += [] if found else _words(typed)
    return [one for one in words if not _FILLER.fullmatch(one)] or ([] if named else words), named


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.casefold())


def _abbreviates(short: str, word: str) -> bool:
    letters = iter(word)
    return short[0] == word[0] and all(letter in letters for letter in short)


@lru_cache(4096)
def _score(word: str, task: Task) -> int:
    meant, every = _words(task.words.partition(";")[0]), _words(f"{task.words} {task.title}")
    if {word, word.removesuffix("s")}.intersection(meant):
        return _MEANT
    stem = re.sub(r"(?<=...)(s|ed|ing|ure)$", "", word)
    if {word, stem, f"{stem}e", f"{stem}s"}.intersection(every):
        return _RELATED
    if any(one.startswith(word) for one in every):
        return _BEGUN + any(one.startswith(word) for one in meant)
    return _GUESSED * bool(any(_abbreviates(word, one) for one in meant[:1]) or get_close_matches(word, meant, 1, 0.82))
