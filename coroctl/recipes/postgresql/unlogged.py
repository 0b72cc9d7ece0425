"""Finds unlogged tables and sequences. Recovery resets them, and the recipe starts every server in recovery."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import server
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from collections.abc import Iterator

_DATABASES = "SELECT json_object_agg(oid, datname) FROM pg_database"
_NAMES = """\
SELECT coalesce(json_agg(oid::regclass::text ORDER BY relname), '[]') FROM pg_class
WHERE relpersistence = 'u' AND relkind IN ('r', 'S')
"""


def find(instance: Instance) -> Iterator[str]:
    """Yield a line for each. The files show which databases have any, but only a running server knows the names."""
    for oid in sorted({path.parent.name for path in instance.data.glob("base/*/*_init")}):
        try:
            database = json.loads(server.query(instance, _DATABASES))[oid]
            names = json.loads(server.query(instance, _NAMES, database))
        except (PostgresError, KeyError) as error:
            yield f"those in the database with the OID {oid} (names unknown: {error})"
        else:
            yield from (f"{name} in the database {database}" for name in names)
