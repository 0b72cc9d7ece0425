"""Keeps the role with which the standbys log in as they need it. A restored pg_dumpall overwrites it, for example.

pg_rewind needs an ordinary connection, and clients whose commits wait for that very standby use up all but the reserved
ones. Before PostgreSQL 16, only a superuser can have those.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, server, upstream
from coroctl.recipes.postgresql.upstream import ROLE

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.instance import Instance

_SCRAM_ITERATIONS = 4096
_FUNCTIONS = (
    "pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
    "pg_read_binary_file(text, bigint, bigint, boolean)", "pg_show_all_file_settings()", "pg_hba_file_rules()",
)  # fmt: skip
_PRIVILEGES = (
    ("CONNECT", "DATABASE", "postgres"),
    ("SELECT", "TABLE", "pg_file_settings"),
    ("SELECT", "TABLE", "pg_hba_file_rules"),
    *(("EXECUTE", "FUNCTION", name) for name in _FUNCTIONS),
)
_MEMBERSHIPS = ("pg_use_reserved_connections", "pg_read_all_stats", "pg_checkpoint")
_GRANTS = {
    f"GRANT {right} ON {kind} {name} TO {ROLE};": f"has_{kind}_privilege('{ROLE}', '{name}', '{right}')"
    for right, kind, name in _PRIVILEGES
} | {f"GRANT {name} TO {ROLE} WITH INHERIT TRUE;": f"pg_has_role('{ROLE}', '{name}', 'USAGE')" for name in _MEMBERSHIPS}
"""What the role needs if it is no superuser: each statement, and the test for its effect."""
_IS_IN_ORDER = """\
SELECT {has_rights} AND rolcanlogin AND rolreplication AND rolvaliduntil = 'infinity' AND rolconnlimit = -1
    AND encode(sha256(convert_to(rolpassword, 'UTF8')), 'hex') = '{digest}'
    AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setrole = pg_authid.oid AND setdatabase = 0)
FROM pg_authid WHERE rolname = '{role}'
"""
_PUT_IN_ORDER = r"""
BEGIN;
SET LOCAL lock_timeout = '5s';
SET LOCAL session_replication_role = replica; -- A user's event trigger might refuse a GRANT.
SELECT 'CREATE ROLE {role}' WHERE to_regrole('{role}') IS NULL \gexec
ALTER ROLE {role} {kind} LOGIN REPLICATION PASSWORD '{verifier}' VALID UNTIL 'infinity' CONNECTION LIMIT -1;
ALTER ROLE {role} RESET ALL;
SELECT $${grants}$$ FROM pg_authid WHERE rolname = '{role}' AND NOT ({has_rights}) \gexec
COMMIT;
"""
"""A promotion depends on this, so it uses no PL/pgSQL, which a server may be unable to load after a package upgrade."""


class ReplicationRole:
    """The role in one term. Its methods raise PostgresError."""

    def __init__(self, instance: Instance, term: int) -> None:
        self._instance = instance
        self._verifier = _scram_verifier(upstream.password(instance, term))

    def is_in_order(self) -> bool:
        return self._run(_IS_IN_ORDER, digest=hashlib.sha256(self._verifier.encode()).hexdigest()) == "t"

    def put_in_order(self) -> None:
        self._run(_PUT_IN_ORDER, verifier=self._verifier)

    def _run(self, template: str, **values: str) -> str:
        kind, has_rights, grants = "SUPERUSER", "rolsuper", ""
        if configuration.has_reserve_for_roles(self._instance):
            kind, grants = "NOSUPERUSER", " ".join(_GRANTS)
            has_rights = " AND ".join(("NOT rolsuper", *_GRANTS.values()))
        statements = template.format(role=ROLE, kind=kind, has_rights=has_rights, grants=grants, **values)
        return server.query(self._instance, statements)


def _scram_verifier(password: str) -> str:
    """Return what PostgreSQL stores for a password (RFC 5803), so that the password cannot appear in its log."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, _SCRAM_ITERATIONS)
    stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (
        base64.b64encode(part).decode() for part in (salt, stored_key, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return "SCRAM-SHA-256${}:{}${}:{}".format(_SCRAM_ITERATIONS, *parts)
