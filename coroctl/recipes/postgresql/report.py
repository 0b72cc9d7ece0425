"""Answers corolistener's two questions, `position` and `status` (docs/reference/replica-program.md)."""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from coroctl.recipes.postgresql import cluster, configuration, files, lone_commits, server, timelines, upstream, wal
from coroctl.recipes.postgresql.instance import Instance, PostgresError

OK, FAILED, NO_COPY = 0, 1, 3
"""Exit codes."""

_HELD = "this copy is kept for its commits until an operator decides: see `coroctl help postgresql-recovery`"
_STATUS = """\
SELECT pg_is_in_recovery(), current_setting('synchronous_standby_names'), (SELECT status FROM pg_stat_wal_receiver),
    CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
        ELSE pg_current_wal_flush_lsn() END,
    CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
    (SELECT now() - last_msg_receipt_time > nullif(current_setting('wal_receiver_timeout')::interval, '0')
        FROM pg_stat_wal_receiver)
"""
"""A walreceiver ends itself after wal_receiver_timeout without a message. One that hangs stays "streaming"."""


class Answer(NamedTuple):
    code: int
    line: str
    findings: tuple[tuple[str, str], ...] = ()
    """The kind and the text of each finding that explains a failure."""


class Doing(Enum):
    FOLLOWING = "following"
    REBUILDING = "rebuilding"
    FAILING = "failing"
    HOLDING = "holding"


class Note(NamedTuple):
    """What the standby service did last, or what keeps it from following the master."""

    doing: Doing = Doing.FOLLOWING
    text: str = ""


def note(instance: Instance, new: Note) -> None:
    files.write(instance.runtime / "note", f"{new.doing.value} {new.text}")


def position(instance: Instance, term: int) -> Answer:
    """Stop receiving from lower terms for good, and return the position. Raises PostgresError if it is unknown."""
    with upstream.locked(instance):
        # A primary has entered its own term, so one that runs here is of a lower term, and its WAL can still grow.
        if term > upstream.term_limit(instance) and _primary_runs(instance):
            raise PostgresError("PostgreSQL still runs as the primary of an earlier term")
        upstream.enter_term(instance, term)
        if why := files.read(upstream.incomplete(instance)).strip():
            return Answer(NO_COPY, why)
        tip = wal.tip(instance)
    return Answer(OK, f"{tip.term} {tip.lsn}")


def status(instance: Instance) -> Answer:
    """Return the end of the flushed WAL if the server is the primary or streams from the master, or else why not."""
    known = cluster.read(instance)
    if not files.is_locked(upstream.server_lock(instance)):
        return Answer(FAILED, "neither coroctl-postgresql.service nor coroctl-postgresql-standby.service is running")
    last = _last_note(instance)
    if last.doing is Doing.REBUILDING:
        return Answer(NO_COPY, last.text)
    if last.doing is Doing.HOLDING:
        return Answer(FAILED, _HELD, (("lone-commits", last.text),))
    noted = last.text if last.doing is Doing.FAILING else ""
    if why := files.read(upstream.incomplete(instance)).strip():
        return Answer(FAILED, noted) if noted else Answer(NO_COPY, why)
    if not server.processes(instance):
        return Answer(FAILED, noted or "PostgreSQL is not running")
    return _ask_server(instance, known, noted)


def _ask_server(instance: Instance, known: cluster.Cluster, noted: str) -> Answer:
    was_asynchronous = configuration.asynchronous(instance).exists()  # It must be read before the position.
    if known.is_master and known.serving:
        lone_commits.review(instance)
    in_recovery, names, receiver, lsn, paused, hangs = server.query(instance, _STATUS).split("|")
    if in_recovery == "f":
        if not known.is_master:
            return Answer(FAILED, "PostgreSQL runs as a primary, but this node is not the master")
        if known.sync and was_asynchronous:
            return Answer(FAILED, "commits do not wait for the standby yet: a checkpoint is under way")
        if names != configuration.standby_names(known):
            return Answer(FAILED, f"synchronous_standby_names is '{names}': undo that with ALTER SYSTEM RESET")
    elif paused == "t":
        return Answer(FAILED, "WAL replay is paused: SELECT pg_wal_replay_resume()")
    elif known.master is None:
        return Answer(FAILED, "there is no master to follow")
    elif receiver != "streaming" or upstream.term_limit(instance) != known.master.term:
        return Answer(FAILED, noted or f"PostgreSQL does not stream from {known.master.name}: {server.SEE_LOG}")
    elif hangs == "t":
        return Answer(FAILED, "the walreceiver hangs: check this node's disk")
    end = timelines.parse_lsn(lsn)
    return Answer(OK, f"{timelines.term_at(wal.lineage(instance, wal.known_timelines(instance)[0]), end)} {end}")


def is_rebuilding(instance: Instance) -> bool:
    return _last_note(instance).doing is Doing.REBUILDING


def why_held(instance: Instance) -> str:
    last = _last_note(instance)
    return last.text if last.doing is Doing.HOLDING else ""


def _last_note(instance: Instance) -> Note:
    doing, _, text = files.read(instance.runtime / "note").partition(" ")
    return Note(Doing(doing), text) if doing and not files.is_locked(upstream.primary_lock(instance)) else Note()


def _primary_runs(instance: Instance) -> bool:
    """A server without standby.signal may also have been started or promoted by hand."""
    by_hand = not (instance.data / "standby.signal").exists() and bool(server.processes(instance))
    return by_hand or files.is_locked(upstream.primary_lock(instance))
