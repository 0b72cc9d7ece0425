"""The steps and guards of ``coroctl postgresql adopt``. The caller talks to the operator and to corolistener."""

from __future__ import annotations

import os
import signal
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, configuration, files, report, server, timelines, upstream, wal
from coroctl.recipes.postgresql.archiving import probation
from coroctl.recipes.postgresql.cluster import Superseded, Terminated, Watch
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.recipes.postgresql.restoring import offer, recovery
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

_POLL_S = 1.0
_COPIES = "SELECT application_name FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn > '{begin}'"
_SIZE = "SELECT pg_size_pretty(sum(pg_database_size(oid))) FROM pg_database"
_HALF_DROPPED = """\
SELECT min(datname) FROM pg_database WHERE (pg_stat_file('base/' || oid || '/PG_VERSION', true)).size IS NULL
"""
"""A recovery stops only before the end of a transaction, and DROP DATABASE has deleted the files by then."""


class Refused(PostgresError):
    """The cluster has the data that it had before."""


class Unknown(PostgresError):
    """This node may have taken the restored data, but the standbys are not known to have it."""


def adopt(
    instance: Instance,
    folder: Path,
    *,
    preflight: Callable[[], str],
    confirm: Callable[[], str],
    switch_over: Callable[[], str],
) -> None:
    """Make a restored backup the cluster's database, or raise Refused or Unknown.

    Each of the functions returns why it has failed, or "".
    """
    restored, watch, lock = instance._replace(data=folder), Watch(instance), instance.runtime / "adopt.lock"
    signal.signal(signal.SIGHUP, lambda *_: signal.raise_signal(signal.SIGTERM))  # ignored after the first
    if files.is_locked(lock):
        raise Refused("another `coroctl postgresql adopt` is running on this node")
    with files.locked(lock):
        try:
            _refuse(_unfit_folder(instance, restored) or _unfit_node(instance) or _unfit_data(instance, restored))
            _refuse(preflight())
            _recover(instance, restored, watch, confirm)
            _refuse(_unfit_node(instance))
        except (PostgresError, OSError, Terminated) as error:
            raise Refused(str(error) or "interrupted") from None
        try:
            _take_over(instance, restored, watch, switch_over)
        except Terminated:
            raise Unknown("interrupted, but this node may have adopted the data: run `coroctl check`") from None


def _take_over(instance: Instance, restored: Instance, watch: Watch, switch_over: Callable[[], str]) -> None:
    number, is_synchronous = wal.known_timelines(restored)[0], bool(cluster.read(instance).sync)
    why, is_interrupted = "interrupted, but the master role may still move here", True
    with suppress(Terminated), offer.made(instance, restored):
        print("Moving the master role to this node.", flush=True)
        why, is_interrupted = switch_over(), False
    if broken := files.read(upstream.incomplete(instance)).strip():
        raise Unknown(f"{broken}: run `coroctl check`")
    if not any(one.number == number and one.is_restored for one in _lineage(instance)):
        raise Refused(f"{restored.data} was not adopted: {why or server.SEE_LOG}")
    if is_interrupted or not _is_kept(instance, watch, is_synchronous=is_synchronous):
        raise Unknown("this node has adopted the data, but the standbys may still lack it: run `coroctl check`")


def _lineage(instance: Instance) -> timelines.Lineage:
    return wal.lineage(instance, wal.known_timelines(instance)[0])


def _refuse(why: str) -> None:
    if why:
        raise Refused(why)


def _unfit_node(instance: Instance) -> str:
    if cluster.read(instance).is_master:
        return "this node is the master: run this on a standby, or first move the role with `coroctl promote`"
    code, line, _ = report.status(instance)
    return "" if code == report.OK else f"this node must follow a master, but does not: {line}"


def _unfit_folder(instance: Instance, restored: Instance) -> str:
    folder = restored.data
    if folder.parent != instance.data.parent or folder == instance.data or folder.is_mount():
        return f"restore the backup into a directory beside {instance.data}, on the same file system"
    if not folder.exists():
        return f"{folder} does not exist"
    if not os.access(folder / "global/pg_control", os.W_OK):
        return f"{folder} is not a complete data directory that belongs to {instance.user}"
    if server.processes(restored):
        return f"a PostgreSQL server uses {folder}: stop it"
    return ""


def _unfit_data(instance: Instance, restored: Instance) -> str:
    folder = restored.data
    if not instance.is_same_database(folder):
        return f"{folder} is a backup of another database: its system identifier differs"
    if restored.wal.is_symlink() or any(folder.glob("pg_tblspc/*")) or files.read(folder / "tablespace_map"):
        return f"{folder} has tablespaces or a linked pg_wal, which the running server may use, too"
    is_due = (folder / "recovery.signal").exists() or offer.mark(restored).exists()
    if not is_due or (folder / "standby.signal").exists():
        return f"{folder} needs recovery.signal, and no standby.signal: restore the backup again, and do not start it"
    if not (folder / "recovery.signal").exists() and _is_newer(configuration.overrides(folder), offer.mark(restored)):
        return f"{folder} is recovered already, so a changed target has no effect: delete it, and restore again"
    return ""


def _is_newer(one: Path, other: Path) -> bool:
    return one.stat().st_mtime > other.stat().st_mtime


def _recover(instance: Instance, restored: Instance, watch: Watch, confirm: Callable[[], str]) -> None:
    files.write(offer.mark(restored), earlier := files.read(offer.mark(restored)))
    print(f"Recovering {restored.data}. The log is {recovery.log(instance)}.", flush=True)
    with recovery.completed(instance, restored, watch):
        offer.check_timeline(instance, restored)
        last = server.query(restored, "SELECT pg_last_xact_replay_timestamp()") or earlier
        files.write(offer.mark(restored), last)
        if earlier:
            print("An earlier run has recovered this directory. For another target, delete it, and restore again.")
        print(f"The last recovered transaction ended at {last}." if last else "No transaction follows the backup.")
        if name := server.query(restored, _HALF_DROPPED):
            raise Refused(f"the recovery has stopped within DROP DATABASE {plain(name)}: restore to before that time")
        print(f"To inspect the data: sudo -u {instance.user} psql {' '.join(server.socket_options(restored))}")
        print("It will replace the database on all nodes. EVERY LATER COMMIT IS UNDONE; the former data is set aside.")
        print(
            f"This node becomes master. Each standby needs {server.query(restored, _SIZE)} of free space for its copy."
        )
        print("Until one has it, there is no failover, and commits wait unless a single copy is accepted.", flush=True)
        _refuse(confirm())
    if restored.control_data()["Database cluster state"] != "shut down":
        raise Refused(f"the recovered server did not shut down cleanly: check {recovery.log(instance)}")
    offer.check_timeline(instance, restored)


def _is_kept(instance: Instance, watch: Watch, *, is_synchronous: bool) -> bool:
    """Wait until a failover would keep the data. Return False if the role moves first, or the operator gives up."""
    known = cluster.read(instance)
    if not (known.master and known.is_master):
        return False
    print("This node has the restored data. Waiting for the standbys to copy it.")
    print("`coroctl check` shows if a copy fails. Ctrl-C ends only the wait.", flush=True)
    names = set(map(configuration.replica_name, known.replicas))
    begin = timelines.format_lsn(_lineage(instance)[-1].begin)
    with suppress(Superseded, Terminated):
        while True:
            with suppress(PostgresError):  # The server may still be starting.
                copies = names.intersection(server.query(instance, _COPIES.format(begin=begin)).splitlines())
                needed = cluster.read(instance).sync if is_synchronous else 1
                if len(copies) >= needed and not probation.lasts(instance):  # A backup can follow.
                    if not copies:
                        print("A single copy was accepted: commits go on, and only this node has the data.")
                    return True
            watch.during(known.master, lambda: False, _POLL_S, every_s=_POLL_S)
    return False
