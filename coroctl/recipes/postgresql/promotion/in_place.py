"""Promotes the standby's running server. docs/internals/postgresql-rules.md has the rule and its argument.

The standby service calls `hand_over` as it stops, and the service then calls `take_over` and `promote`. In between,
the postmaster is suspended, so that new clients wait in its listen queue.
"""

from __future__ import annotations

import json
import os
import signal
from typing import TYPE_CHECKING

from coroctl import process_tree
from coroctl.recipes.postgresql import cluster, configuration, files, server, wal
from coroctl.recipes.postgresql.archiving import probation
from coroctl.recipes.postgresql.health import trial_start
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.recipes.postgresql.promotion import orphan, suspension, units
from coroctl.recipes.postgresql.restoring import offer
from coroctl.recipes.postgresql.server import POLL_S
from coroctl.words import plain

if TYPE_CHECKING:
    from pathlib import Path

    from coroctl.recipes.postgresql.cluster import Cluster, Watch
    from coroctl.recipes.postgresql.promotion.orphan import Orphan
    from coroctl.recipes.postgresql.server import Server
    from coroctl.recipes.postgresql.timelines import Tip

_MOVE_S = 3.0
_WILDCARDS = frozenset({"*", "0.0.0.0", "::"})
_LOOPBACK = frozenset({"localhost", "127.0.0.1", "::1"})
_AFTER_RELOAD = """\
SELECT json_build_array(current_setting('synchronous_standby_names'), current_setting('listen_addresses'),
    (SELECT setting FROM pg_file_settings WHERE lower(name) = 'listen_addresses' ORDER BY seqno DESC LIMIT 1),
    ARRAY(SELECT name FROM pg_settings WHERE context = 'sighup' AND sourcefile LIKE '%/postgresql.auto.conf'))
"""


class MustRestart(PostgresError):
    """There is no server that can be promoted in place."""


def hand_over(instance: Instance, watch: Watch, postmaster: Server) -> None:
    """On the confirmed master, leave the server to the service. Otherwise `postmaster` keeps it, and can stop it."""
    known = cluster.read(instance)
    if not known.is_master:
        return
    try:
        _check(instance, postmaster)
        _configure(instance, known)
        if not suspension.suspend(instance, watch, postmaster, known):
            raise MustRestart("a session on the standby has not ended")
        _write_note(instance, known, pid=postmaster.pid, inherited=units.inherited(instance))
    except (PostgresError, OSError) as error:
        _write_note(instance, known, obstacle=str(error))
    else:
        postmaster.release()


def take_over(instance: Instance, watch: Watch, known: Cluster) -> tuple[Orphan, Tip]:
    """Return the suspended postmaster and its last record, once the guard would kill it all. Raises MustRestart."""
    note = json.loads(files.read(_note(instance)) or "{}")
    files.remove(_note(instance))
    if note.get("meant_for") != _term_and_standbys(known):
        raise MustRestart("the standby service has handed no server over")
    if why := note.get("obstacle") or units.obstacle(note["inherited"], units.inherited(instance)):
        raise MustRestart(why)
    postmaster = orphan.find(instance)
    if not (postmaster and postmaster.pid == note["pid"] and process_tree.is_stopped(postmaster.pid)):
        raise MustRestart("the standby's server has ended, or was resumed")
    if not watch.until(lambda: all(map(_is_in_this_unit, process_tree.family(note["pid"]))), _MOVE_S, every_s=POLL_S):
        raise MustRestart("corolistener has not moved the standby's server into this unit")
    if offer.is_made(instance):
        raise MustRestart("a restored backup is to be adopted")
    tip = wal.tip(instance)
    if (target := wal.known_timelines(instance)[0]) > tip.timeline.number:
        raise MustRestart(f"the standby's server is heading for timeline {target}, of which it has no WAL")
    return postmaster, tip


def promote(instance: Instance, watch: Watch) -> bool:
    """Let the server replay all WAL and open a new timeline, with the signals that its postmaster would send.

    Return False if it has failed, as a hot standby does at WAL that raises a limit above its own.
    """
    before, startup = wal.known_timelines(instance), _child(instance, "startup")
    server.reload(instance)
    os.kill(_child(instance, "checkpointer"), signal.SIGHUP)
    (instance.data / "promote").touch()
    os.kill(startup, signal.SIGUSR2)
    watch.until(lambda: process_tree.has_ended(startup), float("inf"), every_s=POLL_S)
    return wal.known_timelines(instance) != before


def _check(instance: Instance, postmaster: Server) -> None:
    if not (postmaster.is_standby and postmaster.has_status("ready")):
        raise MustRestart("the standby's server was not open for queries")
    if "INVOCATION_ID" in os.environ and _is_in_this_unit(postmaster.pid):  # systemd is about to kill it
        raise MustRestart("corolistener has not taken the server out of the standby's unit")
    # Otherwise the checkpointer, which reloads late, may still be telling the backends not to wait.
    if not server.query(instance, "SHOW synchronous_standby_names"):
        raise MustRestart("ALTER SYSTEM has emptied synchronous_standby_names")


def _configure(instance: Instance, known: Cluster) -> None:
    """Put the primary's settings in force. A reload reads all files or none, so reading some back proves them all."""
    probation.begin(instance)
    configuration.disable_overrides(instance)
    configuration.write_for_primary(instance, known)
    server.reload(instance)
    standby_names, addresses, saved_addresses, overridden = json.loads(server.query(instance, _AFTER_RELOAD))
    # Without the reload, commits could wait for the wrong standbys, or run with fsync off.
    if standby_names != configuration.standby_names(known) or configuration.ENFORCED.intersection(overridden):
        raise MustRestart("the server has not reloaded its configuration files")
    if host := _missing_address(instance, server.items(addresses), server.items(saved_addresses or addresses)):
        why = f"the server does not listen on {host} in listen_addresses"
        if not (objection := trial_start.objection(instance)):
            raise MustRestart(why)
        print(f"{why}, but a new server would not start: {plain(objection)}", flush=True)


def _missing_address(instance: Instance, running: list[str], saved: list[str]) -> str:
    """Return an address on which only a new server would listen, or "". It may be the virtual IP."""
    if "*" in running:
        return ""
    for host in saved:
        if host in _WILDCARDS and _WILDCARDS.isdisjoint(running):
            return host
        if host not in _WILDCARDS | _LOOPBACK and server.can_bind(host, instance.port):
            return host
    return ""


def _is_in_this_unit(pid: int) -> bool:
    return process_tree.unit_groups(pid) == process_tree.unit_groups(os.getpid())


def _child(instance: Instance, kind: str) -> int:
    if found := server.processes(instance, kind):
        return min(found)
    raise PostgresError(server.EXITED)


def _note(instance: Instance) -> Path:
    return instance.runtime / "handed-over.json"


def _write_note(instance: Instance, known: Cluster, **facts: object) -> None:
    files.write(_note(instance), json.dumps({"meant_for": _term_and_standbys(known), **facts}))


def _term_and_standbys(known: Cluster) -> list[object]:
    return [known.master and known.master.term, configuration.standby_names(known)]
