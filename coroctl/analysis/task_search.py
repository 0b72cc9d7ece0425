"""Find the tasks that a word or a whole question means. Pure."""

from __future__ import annotations

import re
from collections import Counter
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from coroctl.catalogue.tasks import TASKS
from coroctl.changes import ON_VMS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.catalogue.tasks import Task

_FILLER: Final = re.compile(
    "a|an|and|are|at|be|can|cluster|coroctl|did|do|does|for|from|has|have|how|i|in|is|it|may|me|my|need|nodes?|now|of|"
    "on|or|our|over|please|s|see|should|show|that|the|there|this|to|want|was|we|what|when|which|with"
)
_QUESTIONS: Final = frozenset({"why", "who", "what", "when", "which", "where", "is", "was", "did"})
_MEANT, _RELATED, _BEGUN, _GUESSED = 8, 5, 3, 1
"""A typed word scores by whether it means a task, is related to it, begins one of its words, or resembles one."""


def search(text: str, tasks: Sequence[tuple[Task, str]]) -> list[int]:
    """Return the indexes of the tasks that match the text, the best first. Each comes with the name of its subject.

    A name in the text excludes the tasks about others. A task that can lose data is first only if its verb was typed,
    and no change takes the place of a better match that is not on offer.
    """
    kinds = {*TASKS, *(task for task, _ in tasks)}
    words, named = _read(text, kinds, {name for _, name in tasks if name})
    is_question = not words or text.casefold().split()[0] in _QUESTIONS
    scores = _scores(words, kinds)

    def rank(index: int) -> tuple[bool, bool, int]:
        task, name = tasks[index]
        for_name = (name in named) * (_MEANT - _RELATED + 1 + (task.title == "{}") + (task.change in ON_VMS))
        return _is_unasked(task, words), is_question and task.change is not None, -scores[task] - for_name

    fitting = (index for index, (_, name) in enumerate(tasks) if name in named or (words and not (name and named)))
    opening = {index for index, (task, name) in enumerate(tasks) if task.title == "{}" and name in named}
    found = sorted((index for index in fitting if scores[tasks[index][0]] or not words), key=rank)
    best = {tasks[index][0]: index for index in reversed(found)}
    found.sort(key=lambda index: not named and best[tasks[index][0]] != index)  # each task once, then its repetitions
    found += sorted(opening.difference(found)) if len(text.split()) == 1 else ()  # a VM may be called "log"
    if found and (first := tasks[found[0]][0]).change and first.command:
        missing = set(TASKS).difference(tasks[index][0] for index in found)
        if _is_unasked(first, words) or any(scores[one] > scores[first] for one in missing):
            return [index for index in found if tasks[index][0].change is None]
    return found


def _is_unasked(task: Task, words: Sequence[str]) -> bool:
    return task.is_dangerous and _words(task.command)[0] not in words


def _scores(words: Sequence[str], tasks: set[Task]) -> Counter[Task]:
    """Add up the scores of the words. A word is taken for a typo only if no task has it."""
    scores: Counter[Task] = Counter()
    for word in words:
        of_word = {task: _score(word, task) for task in tasks}
        least = _BEGUN if max(of_word.values()) > _GUESSED else _GUESSED
        scores.update({task: score for task, score in of_word.items() if score >= least})
    return scores


def _read(text: str, tasks: set[Task], names: set[str]) -> tuple[list[str], set[str]]:
    """Return the telling words of a text, and the names in it. A name may be abbreviated if it is no task's word."""
    words: list[str] = []
    named: set[str] = set()
    for typed in (one.strip("?!.,:\"'") or one for one in re.sub(r"\bnode (?=\d)", "node", text.casefold()).split()):
        found = {name for name in names if typed in name.casefold().split()}
        is_word = _FILLER.fullmatch(typed) or any(_score(typed, task) > _GUESSED for task in tasks)
        if not found and not is_word:
            found = {name for name in names if typed in name.casefold()}
            found = found or {name for name in names if not typed.isalpha() and _abbreviates(typed, name.casefold())}
        if not found and not is_word and re.fullmatch(r"[a-z-]+\d+", typed):
            found = {typed}  # a name that this cluster does not have
        named |= found
        words += [] if found and all(_score(typed, task) < _MEANT for task in tasks) else _words(typed)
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
