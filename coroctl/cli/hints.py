"""Say which command a wrong word may have meant."""

from __future__ import annotations

from difflib import get_close_matches
from typing import TYPE_CHECKING

from coroctl.analysis.task_search import search
from coroctl.catalogue.tasks import ON_COMMAND_LINE, TASKS, Task
from coroctl.changes import ON_VMS

if TYPE_CHECKING:
    from collections.abc import Iterable


def _words_of(task: Task) -> list[str]:
    return task.words.replace(";", "").split()


_TASKS = [task for task in (*TASKS, *ON_COMMAND_LINE) if task.command]
_WORDS = sorted({word for task in _TASKS for word in _words_of(task)})


def hint(word: str, choices: Iterable[str], within: str = "") -> str:
    """Return `` (did you mean ...?)``, or nothing. `within`: the command after which the word was typed."""
    word = word.lower()
    if within == "vm" and word in ("restart", "reboot"):
        return " (did you mean 'coroctl vm stop NAME' and then 'coroctl vm start NAME'?)"
    near = get_close_matches(word, list(choices), 1, 0.9 if word in _WORDS else 0.75)
    near = near or commands_for(word, within)
    return f" (did you mean {' or '.join(near)}?)" if near else ""


def commands_for(word: str, within: str = "") -> list[str]:
    """Return up to two commands, in quotes, for the task that the word describes. `within` is as for `hint`."""
    known = get_close_matches(word.lower(), _WORDS, 1, 0.85)
    if not known or within not in ("", "conf", "node", "vm"):
        return []
    tasks = [(task, "") for task in _TASKS if known[0] in _words_of(task)]
    found = [tasks[index][0] for index in search(f"{within} {known[0]}", tasks)]
    commands = [f"'coroctl {one.command.format('NAME' if one.change in ON_VMS else 'NODE')}'" for one in found[:2]]
    return list(dict.fromkeys(commands))
