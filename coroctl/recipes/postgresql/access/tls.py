"""Chooses the TLS options of a standby's connections.

Channel binding is tried first. Once it has worked with a node, it is required of that node for as long as this one has
TLS itself. So nodes that have always differed keep replicating, but the network cannot take the protection away.
"""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from coroctl.recipes.postgresql.cluster import Master

CANNOT_BIND = re.compile("channel binding|could not find digest")
"""libpq's errors for a method other than SCRAM, and for a certificate whose signature has no hash, as with Ed25519."""
_NO_TLS = re.compile(r"does not support SSL|pg_hba\.conf")


def binding_mark(instance: Instance, master: Master) -> Path:
    """While this file exists, connections to that node require channel binding."""
    return instance.state / f"channel-binding-{master.nodeid}"


def authority(instance: Instance) -> Path:
    """If the administrator provides this file, the master's certificate must be signed by a CA in it."""
    return instance.secret.with_name("postgresql-ca.crt")


def check_authority(instance: Instance) -> None:
    """Raise PostgresError if the file is there but unreadable. libpq would give random bytes as the reason."""
    if os.path.lexists(file := authority(instance)) and not os.access(file, os.R_OK):
        raise PostgresError(f"{instance.user} cannot read {file}")


def options(instance: Instance, *, bound: bool) -> str:
    """Return libpq's options. They name the files even if those are missing, or libpq would look in ~/.postgresql."""
    file = authority(instance)
    mode = "verify-ca" if os.path.lexists(file) else "require" if bound else "prefer"
    trusted = f"sslrootcert='{file}' sslcrl='{file.with_suffix('.crl')}'"
    return f"sslmode={mode} channel_binding={'require' if bound else 'disable'} {trusted}"


def negotiate(instance: Instance, master: Master, ask: Callable[[str], str]) -> str:
    """Return what `ask` returns with the best options that the master allows, and keep to those from now on."""
    check_authority(instance)
    mark = binding_mark(instance, master)
    try:
        answer = ask(options(instance, bound=True))
    except PostgresError as error:
        is_refused = CANNOT_BIND.search(str(error)) or _NO_TLS.search(str(error))
        if not is_refused or (mark.exists() and configuration.users_setting(instance, "ssl") == "on"):
            raise
        answer = ask(options(instance, bound=False))
        mark.unlink(missing_ok=True)
    else:
        if not mark.exists():
            files.write(mark, "")
    return answer
