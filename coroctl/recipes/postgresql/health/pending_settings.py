"""Finds the settings that the next restart of this node's server would change, whether or not they were reloaded."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, server

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.instance import Instance

_CANDIDATES = """\
SELECT count(*) FROM pg_file_settings;
SELECT coalesce(json_object_agg(name, setting), '{}') FROM pg_settings
WHERE (pending_restart AND (source = 'configuration file' OR name IN (SELECT lower(name) FROM pg_file_settings)))
    OR (source = 'command line' AND name ~ '^max_');
"""
"""Reading pg_file_settings sets pending_restart in this session, as a reload would. Borrowed limits are arguments.

PostgreSQL keeps that flag for a setting that was added, reloaded and removed again, although nothing is pending.
"""


def find(instance: Instance, *, is_primary: bool) -> list[str]:
    """Return their names. Raises PostgresError."""
    _, _, answer = server.query(instance, _CANDIDATES).partition("\n")
    running: dict[str, str] = json.loads(answer)
    pending = running.keys() - configuration.ENFORCED  # A start disables what ALTER SYSTEM has saved for these.
    if not pending:
        return []
    for name, of_primary in server.primarys_limits(instance).items():
        if name in pending:
            own = server.own_limit(instance, name)
            # A standby borrows a higher limit at each start, so a lower one has to wait for the primary's restart.
            after_restart = own if is_primary else max(own, of_primary)
            if after_restart == int(running[name]):
                pending.remove(name)
    return sorted(pending)
