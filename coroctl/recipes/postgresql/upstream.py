"""Which master this node may receive WAL from, and the durable state that the position depends on.

The *term limit* is the highest term that the node has answered for or followed. Only an operator lowers it. The
walreceiver can log in only while its password file exists; that file is written for the master of exactly that term,
and is removed before the limit rises. Each term has its own password, so a node cannot log in to a host that is still
in an earlier term.
"""

from __future__ import annotations

import hmac
import os
import signal
import time
from contextlib import AbstractContextManager, suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, configuration, files, server
from coroctl.recipes.postgresql.access import tls
from coroctl.recipes.postgresql.cluster import Master, Superseded
from coroctl.recipes.postgresql.instance import PSQL, Instance, PostgresError

if TYPE_CHECKING:
    from pathlib import Path

ROLE = "coroctl_replication"
_RECEIVER_ENDS_S = 5
_REJECTED_FILES = """\
SET statement_timeout = '1s'; -- A failed master's lock on a catalog lasts until this standby follows.
SELECT split_part(current_setting('primary_conninfo'), ' ', 1),
    concat(error, ' in ' || sourcefile, ', line ' || sourceline)
FROM pg_file_settings WHERE error IS NOT NULL AND NOT EXISTS (SELECT FROM pg_file_settings WHERE applied) LIMIT 1
"""
"""After a syntax error or an unknown name, a reload applies nothing. An invalid value is merely skipped."""


def locked(instance: Instance) -> AbstractContextManager[int]:
    """Hold this while you change the state here or the data directory, or read the position. It is held briefly."""
    return files.locked(instance.runtime / "state.lock")


def primary_lock(instance: Instance) -> Path:
    """The service's main process holds this lock, and so does a server that it has started."""
    return instance.runtime / "primary.lock"


def server_lock(instance: Instance) -> Path:
    """The main process of the unit that may run a server holds this lock."""
    return instance.runtime / "server.lock"


def incomplete(instance: Instance) -> Path:
    """While this file exists, the data is not usable. Its text says why."""
    return instance.state / "incomplete"


def term_limit(instance: Instance) -> int:
    path = instance.state / "term"
    try:
        return int(path.read_text())
    except ValueError:
        raise PostgresError(f"{path} is damaged: write the current lease term into it") from None


def enter_term(instance: Instance, term: int) -> None:
    """Stop receiving from masters of lower terms, for good. Hold `locked`."""
    if term > term_limit(instance):
        disconnect(instance)
        files.write(instance.state / "term", f"{term}\n")


def require_term(instance: Instance, term: int) -> None:
    """Enter a term, or raise Superseded if this node knows of a higher one. Hold `locked`."""
    enter_term(instance, term)
    if (limit := term_limit(instance)) > term:
        raise Superseded(f"the master's term is {term}, but this node has already answered for term {limit}")


def return_to_masters_term(instance: Instance) -> None:
    """Lower a limit from terms that the cluster has forgotten.

    No election rests on it: corolistener stops naming a master before it asks for a position in a later term.
    After a restart of corolistener, that holds because the former master's lease has ended.
    """
    with locked(instance):
        if (master := cluster.read(instance).master) and master.term < term_limit(instance):
            files.write(instance.state / "term", f"{master.term}\n")


def password(instance: Instance, term: int) -> str:
    secret = instance.secret.read_bytes().strip()
    if len(secret) < 32:
        raise PostgresError(f"{instance.secret} is too short: copy it again from another node")
    return hmac.digest(secret, b"term %d" % term, "sha256").hex()


def conninfo(instance: Instance, master: Master) -> str:
    protection = tls.options(instance, bound=tls.binding_mark(instance, master).exists())
    return (
        f"host={master.address} port={instance.port} user={ROLE} dbname=postgres target_session_attrs=primary "
        f"tcp_user_timeout=10000 keepalives_idle=5 keepalives_interval=2 {protection}"
    )


def query(instance: Instance, master: Master, question: str, login: str = "") -> str:
    """Log in at the master, and return the rows. A unit uses `Source.query`, which a change of the master ends."""
    tls.check_authority(instance)
    target = f"--dbname={conninfo(instance, master)} {server.SESSION} {server.AS_WAL_SENDER} {login}"
    return instance.run("psql", *PSQL, target, given=question, password=password(instance, master.term))


def is_outdated(instance: Instance, master: Master) -> bool:
    """Return True if the walreceiver was given other options than a new connection would get."""
    return conninfo(instance, master).replace("'", "''") not in files.read(instance.runtime / "upstream.conf")


def why_cannot_turn_to(instance: Instance, master: Master) -> str:
    """Return the error in the settings that would keep the server from learning the master's address, or ""."""
    if server.pid_file(instance).status == "ready":
        with suppress(PostgresError):  # In doubt, the standby tries to follow.
            host, _, error = server.query(instance, _REJECTED_FILES).partition("|")
            return "" if host == f"host={master.address}" else error
    return ""


def connect(instance: Instance, master: Master, name: str) -> None:
    """Let the server stream from the master, under this application_name. Raises Superseded."""
    with locked(instance):
        require_term(instance, master.term)
        files.write(_passfile(instance), f"*:*:*:{ROLE}:{password(instance, master.term)}\n")
        login = f"passfile='{_passfile(instance)}' application_name={name}"
        configuration.write_upstream(instance, f"{conninfo(instance, master)} {login}")
        server.reload(instance)


def disconnect(instance: Instance) -> None:
    """Return when no walreceiver is connected, and none can log in. Hold `locked`.

    A reload alone would not do: the startup process may launch another walreceiver before it has handled the signal.
    """
    _passfile(instance).unlink(missing_ok=True)
    if configuration.write_upstream(instance, ""):
        server.reload(instance)
    end = time.monotonic() + _RECEIVER_ENDS_S
    left = set(server.receivers(instance))
    while left:
        if time.monotonic() > end:
            raise PostgresError(f"the walreceiver (process {min(left)}) does not end")
        for pid in left:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        time.sleep(server.POLL_S)
        left &= set(server.receivers(instance))


def _passfile(instance: Instance) -> Path:
    return instance.runtime / "pgpass"
