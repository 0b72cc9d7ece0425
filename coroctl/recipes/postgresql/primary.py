"""The service: promotes this node's copy in the master's term, and runs it as the primary."""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
import socket
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, configuration, files, server, timelines, upstream, wal
from coroctl.recipes.postgresql.cluster import Cluster, Watch
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.recipes.postgresql.server import Server

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.timelines import Tip

_CHECKPOINT_AFTER_S = 0.5
"""The replicas connect first: commits wait for them."""
_SCRAM_ITERATIONS = 4096
_OPEN_TO_REPLICAS = """\
BEGIN;
DO $$ BEGIN CREATE ROLE {role}; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
ALTER ROLE {role} LOGIN REPLICATION PASSWORD '{verifier}';
GRANT CONNECT ON DATABASE postgres TO {role};
GRANT EXECUTE ON FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean), pg_catalog.pg_stat_file(text, boolean),
    pg_catalog.pg_read_binary_file(text), pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean) TO {role};
COMMIT;
"""
"""The functions are those that pg_rewind needs."""


def run(instance: Instance) -> None:
    """Serve until Terminated is raised. Raises PostgresError if the promotion fails or the server exits."""
    watch = Watch(instance)
    _confirmed(instance)
    with files.locked(upstream.server_lock(instance)) as first, files.locked(upstream.primary_lock(instance)) as second:
        postmaster = Server(instance, watch, (first, second))
        try:
            known = _promote(instance, postmaster)
            _notify_ready()
            watch.until(lambda: not postmaster.is_running, _CHECKPOINT_AFTER_S)
            # pg_rewind reads the source's timeline from its last checkpoint.
            server.query(instance, "CHECKPOINT")
            _enforce(instance, known)
            _serve(instance, watch, postmaster, known)
        finally:
            postmaster.stop()


def _confirmed(instance: Instance) -> tuple[Cluster, int]:
    known = cluster.read(instance)
    if not (known.master and known.is_master):
        raise PostgresError("this node is not the master; `coroctl promote NODE` moves the role")
    return known, known.master.term


def _promote(instance: Instance, postmaster: Server) -> Cluster:
    known, term = _confirmed(instance)
    postmaster.check_alone()
    with upstream.locked(instance):
        upstream.require_term(instance, term)
        upstream.disconnect(instance)
        if why := files.read(upstream.incomplete(instance)).strip():
            raise PostgresError(f"this node has no usable copy: {why}")
        tip = wal.tip(instance)
        if tip.term > term:
            raise PostgresError(f"the data is of term {tip.term}, which is newer than this master's term {term}")
        wal.forget_later_timelines(instance, tip)
        files.write(wal.history_file(instance, tip.timeline.number), timelines.stamped(tip.timeline.history, term))
    _configure(instance, known)
    postmaster.start(hot_standby=False)
    postmaster.promote()
    _verify(instance, tip, term)
    # No replica that has answered for a new term can log in before this.
    verifier = _scram_verifier(upstream.password(instance, term))
    server.query(instance, _OPEN_TO_REPLICAS.format(role=upstream.ROLE, verifier=verifier))
    return known


def _verify(instance: Instance, tip: Tip, term: int) -> None:
    """Check that the new timeline has all of the reported WAL. Recovery takes a damaged record for the end."""
    opened = wal.lineage(instance, wal.known_timelines(instance)[0])[-1]
    if opened.term != term or opened.begin <= tip.lsn:
        ended, wanted = timelines.format_lsn(opened.begin), timelines.format_lsn(tip.lsn)
        why = f"recovery ended at {ended} in term {opened.term}, instead of after {wanted} in term {term}"
        with upstream.locked(instance):
            files.write(upstream.incomplete(instance), why)
        raise PostgresError(f"the WAL is damaged: {why}")


def _serve(instance: Instance, watch: Watch, postmaster: Server, known: Cluster) -> None:
    """Keep synchronous_standby_names in line with corosync.conf."""

    def outdated() -> bool:
        now = cluster.read(instance)
        return bool(now.replicas) and configuration.standby_names(now) != configuration.standby_names(known)

    while postmaster.is_running:
        watch.until(lambda: not postmaster.is_running or outdated(), float("inf"))
        if (now := cluster.read(instance)).replicas:
            known = now
            _configure(instance, known)
            server.reload(instance)
            _enforce(instance, known)
    raise PostgresError(server.EXITED)


def _configure(instance: Instance, known: Cluster) -> None:
    if not known.sync:
        files.write(configuration.asynchronous(instance), "")
    configuration.write_for_primary(instance, known)


def _enforce(instance: Instance, known: Cluster) -> None:
    """Wait until commits are synchronous again, and let `status` know.

    Backends wait for standbys only once the checkpointer has reloaded. It does that between two checkpoints at the
    latest, and the first one may have begun before the signal.
    """
    if known.sync and configuration.asynchronous(instance).exists():
        server.query(instance, "CHECKPOINT;\nCHECKPOINT;")
        files.remove(configuration.asynchronous(instance))


def _scram_verifier(password: str) -> str:
    """Return what PostgreSQL stores for a password (RFC 5803), so that the password cannot appear in its log."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, _SCRAM_ITERATIONS)
    stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (
        base64.b64encode(part).decode() for part in (salt, stored_key, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return "SCRAM-SHA-256${}:{}${}:{}".format(_SCRAM_ITERATIONS, *parts)


def _notify_ready() -> None:
    if address := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
            channel.sendto(b"READY=1", f"\0{address[1:]}" if address.startswith("@") else address)
