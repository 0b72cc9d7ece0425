"""Recipes: tested set-ups for ``coroctl init --recipe`` and ``coroctl lab up --service``.

A recipe is a folder here, with its files and a `RECIPE` in its ``__init__.py``, a row below, and a page in
docs/recipes/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from coroctl.recipes.recipe import Recipe

_ALL: tuple[Recipe, ...] = ()

RECIPES = {recipe.name: recipe for recipe in _ALL}
