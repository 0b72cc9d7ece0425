"""Recipes: tested set-ups for ``coroctl init --recipe`` and ``coroctl lab up --service``.

A recipe is a folder here, with its files and a `RECIPE` in its ``__init__.py``, a row in known.py, and a page in
docs/guide/. Nothing is imported here: a failover waits for the start of the program in postgresql/.
"""
