"""The part of ``coroctl init`` that sets a recipe up: it installs the files here, and prints the remaining steps."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl import shell_commands as shell
from coroctl.daemon.node_config import own_node
from coroctl.errors import CoroctlError
from coroctl.recipes import installer
from coroctl.recipes.installer import BESIDE, Outcome, Planned
from coroctl.recipes.recipe import Copy, On, Recipe, RecipeError, Run, filled

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from coroctl.daemon.node_config import Loaded

_BEFORE = {
    Outcome.NEW: "  {path}: new",
    Outcome.SAME: "  {path}: installed already",
    Outcome.DIFFERS: "  {path}: exists and is kept; the new version goes to {path}" + BESIDE,
}
_AFTER = {
    Outcome.NEW: "Installed {path}.",
    Outcome.SAME: "{path} is up to date.",
    Outcome.DIFFERS: "Kept {path}, which differs. Merge {path}" + BESIDE + " into it before you go on.",
}


class SetUp(NamedTuple):
    """A recipe, filled in for this node."""

    recipe: Recipe
    values: dict[str, str]
    files: list[Planned]

    @staticmethod
    def of(recipe: Recipe, loaded: Loaded, file: Path) -> SetUp:
        """Raises RecipeError, or ConfigError if this host is not a node of the file."""
        own = own_node(loaded, file)
        values = recipe.values(loaded.cluster, next(node for node in loaded.cluster.nodes if node.nodeid == own))
        return SetUp(recipe, values, installer.plan(recipe, values))

    def preview(self) -> Iterator[str]:
        yield f"Files of the recipe {self.recipe.name} on this node:"
        yield from preview(self.files)

    def notes(self) -> list[str]:
        return [filled(note, self.values) for note in self.recipe.notes]

    def commands(self, others: list[str]) -> Iterator[str]:
        """Yield the commands that set the recipe up, once the `others` have the new corosync.conf."""
        files = Run(f"coroctl init --recipe {self.recipe.name} --files-only --yes", On.OTHERS)
        for step in (files, *self.recipe.steps):
            if isinstance(step, Copy):
                remote = shell.send(shell.EACH, step.path, step.path, step.mode, "-o", step.owner)
            else:
                command = filled(step.command, self.values)
                remote = "" if step.on is On.FIRST else shell.on(shell.EACH, command)
                if step.on is not On.OTHERS:
                    yield command
            if remote and others:
                yield f"{shell.loop(others)} {remote}; done"


def preview(files: list[Planned]) -> list[str]:
    return [_BEFORE[one.outcome].format(path=one.path) for one in files]


def install(files: list[Planned]) -> None:
    """Install the files. A failure is an error, not a refusal: some of them may have been written."""
    for one in files:
        try:
            installer.install(one)
        except RecipeError as error:
            raise CoroctlError(str(error)) from None
        print(_AFTER[one.outcome].format(path=one.path), flush=True)
