"""Keeps the role with which the standbys log in as they need it. A restored pg_dumpall overwrites it, for example.

It is a superuser because pg_rewind needs an ordinary connection, and clients whose commits wait for that very standby
use up all but the superusers' reserve. Connection limits and revoked privileges then do not apply either.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import server, upstream

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.instance import Instance

_SCRAM_ITERATIONS = 4096
_IS_IN_ORDER = """\
SELECT rolsuper AND rolcanlogin AND rolreplication AND rolvaliduntil = 'infinity'
    AND encode(sha256(convert_to(rolpassword, 'UTF8')), 'hex') = '{digest}'
    AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setrole = pg_authid.oid AND setdatabase = 0)
FROM pg_authid WHERE rolname = '{role}'
"""
_PUT_IN_ORDER = """\
BEGIN;
SET LOCAL lock_timeout = '5s';
DO $$ BEGIN CREATE ROLE {role}; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
ALTER ROLE {role} SUPERUSER LOGIN REPLICATION PASSWORD '{verifier}' VALID UNTIL 'infinity';
ALTER ROLE {role} RESET ALL;
COMMIT;
"""


class ReplicationRole:
    """The role in one term. Its methods raise PostgresError."""

    def __init__(self, instance: Instance, term: int) -> None:
        self._instance = instance
        self._verifier = _scram_verifier(upstream.password(instance, term))

    def is_in_order(self) -> bool:
        digest = hashlib.sha256(self._verifier.encode()).hexdigest()
        return server.query(self._instance, _IS_IN_ORDER.format(role=upstream.ROLE, digest=digest)) == "t"

    def put_in_order(self) -> None:
        server.query(self._instance, _PUT_IN_ORDER.format(role=upstream.ROLE, verifier=self._verifier))


def _scram_verifier(password: str) -> str:
    """Return what PostgreSQL stores for a password (RFC 5803), so that the password cannot appear in its log."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, _SCRAM_ITERATIONS)
    stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (
        base64.b64encode(part).decode() for part in (salt, stored_key, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return "SCRAM-SHA-256${}:{}${}:{}".format(_SCRAM_ITERATIONS, *parts)
