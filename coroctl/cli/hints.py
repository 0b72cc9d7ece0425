"""Say which command a wrong word may have meant."""

from __future__ import annotations

from difflib import get_close_matches
from typing import TYPE_CHECKING

from coroctl.analysis.task_search import search
from coroctl.catalogue.tasks import ON_COMMAND_LINE, TASKS
from coroctl.changes import ON_VMS

if TYPE_CHECKING:
    from collections.abc import Iterable


def hint(word: str, choices: Iterable[str], within: str = "") -> str:
    """Return `` (did you mean ...?)``, or nothing. `within`: the command after which the word was typed."""
    tasks = [task for task in (*TASKS, *ON_COMMAND_LINE) if task.command]
    is_known = any(word.lower() in task.words.replace(";", "").split() for task in tasks)
    near = get_close_matches(word.lower(), list(choices), 1, 0.9 if is_known else 0.75)
    if not near and within not in ("lab", "postgresql"):  # their verbs are not about the cluster's nodes
        found = [tasks[index] for index in search(word, [(task, "") for task in tasks])]
        found = [task for task in found if within and task.command.startswith(f"{within} ")] or found
        near = [f"'coroctl {one.command.format('NAME' if one.change in ON_VMS else 'NODE')}'" for one in found[:2]]
    return f" (did you mean {' or '.join(dict.fromkeys(near))}?)" if near else ""
