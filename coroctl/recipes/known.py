"""List the recipes that `init --recipe` and the lab offer, by name."""

from __future__ import annotations

from coroctl.recipes import haproxy, patroni, postgresql_replicated

RECIPES = {recipe.name: recipe for recipe in (haproxy.RECIPE, patroni.RECIPE, postgresql_replicated.RECIPE)}
