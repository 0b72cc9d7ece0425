"""Recipes: tested set-ups for ``coroctl init --recipe`` and ``coroctl lab up --service``.

A recipe is a folder here, with its files and a `RECIPE` in its ``__init__.py``, a row below, and a page in
docs/recipes/.
"""

from __future__ import annotations

from coroctl.recipes import haproxy, patroni, postgresql_replicated

_ALL = (haproxy.RECIPE, patroni.RECIPE, postgresql_replicated.RECIPE)

RECIPES = {recipe.name: recipe for recipe in _ALL}
