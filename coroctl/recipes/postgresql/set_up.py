"""Hands one of Debian's PostgreSQL clusters over to the recipe. It can be repeated."""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import files, server, timelines, unlogged, upstream, wal
from coroctl.recipes.postgresql.access import hba
from coroctl.recipes.postgresql.configuration import users_setting
from coroctl.recipes.postgresql.instance import TOOL_ENVIRONMENT, Instance, PostgresError, failure

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

CLUSTERS = Path("/etc/postgresql")
OLDEST_VERSION = 15
"""Debian's configuration of earlier versions needs a stats_temp_directory that only pg_ctlcluster creates."""

NOT_COPIED = "this node has not copied the database yet"
_TOO_LATE = (
    "Warning: --first has no effect, since this node is set up already. It does not make this node's data "
    "the cluster's: to restore a backup, see `coroctl help postgresql-backups`."
)
_START_CONF = "# corolistener starts this cluster, as coroctl-postgresql.service or its standby.\ndisabled\n"


def find(name: str | None) -> Instance:
    """Return Debian's cluster VERSION/NAME, or the only one. Raises PostgresError."""
    names = sorted(str(path.parent.relative_to(CLUSTERS)) for path in CLUSTERS.glob("*/*/postgresql.conf"))
    if not names:
        raise PostgresError("this node has no PostgreSQL cluster: create one with pg_createcluster")
    if name not in names and (name or len(names) > 1):
        raise PostgresError(f"choose a PostgreSQL cluster with --cluster: this node has {', '.join(names)}")
    name = name or names[0]
    version = name.partition("/")[0]
    if not version.isdecimal() or int(version) < OLDEST_VERSION:
        raise PostgresError(f"the recipe needs PostgreSQL {OLDEST_VERSION} or newer, and {name} is older")
    found = Instance(Path(f"/usr/lib/postgresql/{version}/bin"), CLUSTERS / name / "postgresql.conf", Path(), 0)
    data, port = users_setting(found, "data_directory"), users_setting(found, "port")
    return found._replace(data=Path(data).resolve(), port=int(port))


def set_up(
    instance: Instance, settings: Path, *, first: bool, may_empty: Callable[[list[str]], bool] = lambda _tables: False
) -> Iterator[str]:
    """Set this node up, and yield a line for each change. Nothing is changed if a check fails.

    `may_empty` is asked if the database has unlogged tables.
    """
    # Until the node has answered for a term, a repeated --first is the same set-up, and what it promises holds.
    # After that it is ignored. It is no error, because scripts repeat the set-up.
    is_late = first and instance.state.is_dir()
    is_late = is_late and (upstream.term_limit(instance) > 0 or upstream.incomplete(instance).exists())
    yield from _change(instance, settings, first=first and not is_late, may_empty=may_empty)
    if is_late:
        yield _TOO_LATE
    if (mode := users_setting(instance, "synchronous_commit")) not in ("on", "remote_apply"):
        yield f"Warning: synchronous_commit is {mode} in {instance.config_file}, so a failover can lose commits."


def _change(
    instance: Instance, settings: Path, *, first: bool, may_empty: Callable[[list[str]], bool]
) -> Iterator[str]:
    is_new = not instance.state.is_dir()
    if is_new:
        _check(instance, first=first)
        if first and (tables := list(unlogged.find(instance))) and not may_empty(tables):
            raise PostgresError(
                "nothing was changed: keep the unlogged tables with ALTER TABLE ... SET LOGGED, or add --empty-unlogged"
            )
    rules = Path(users_setting(instance, "hba_file"))
    if (text := hba.set_up(files.read(rules), instance.user)) != files.read(rules):
        with _as_its_user(instance):
            files.edit(rules, text)
        yield f"Allowed the role {upstream.ROLE} to log in with a password, in {rules}."
    start_conf = instance.config_file.with_name("start.conf")
    if start_conf.exists() and files.read(start_conf) != _START_CONF:
        _stop_debians_unit(instance)
        with _as_its_user(instance):
            files.edit(start_conf, _START_CONF)
        yield f"Stopped Debian's unit, and disabled it in {start_conf}."
    if is_new:
        if server.processes(instance):
            raise PostgresError(f"a PostgreSQL server still uses {instance.data}: stop it, and run this again")
        with _as_its_user(instance):
            _make_state(instance, first=first)
        yield (
            f"The database in {instance.data} will be the cluster's."
            if first
            else f"{instance.data} will be set aside, and replaced by a copy of the master's database."
        )
    if first and not instance.secret.exists():
        files.write(instance.secret, f"{os.urandom(32).hex()}\n", owner=pwd.getpwnam(instance.user).pw_uid)
        yield f"Created {instance.secret}, which all nodes need."
    files.write(settings, instance.as_json(), mode=0o644)


def _check(instance: Instance, *, first: bool) -> None:
    if instance.data.is_mount():
        raise PostgresError(
            f"{instance.data} is a mount point, and cannot be set aside: move the data into a subfolder"
        )
    with _as_its_user(instance):
        if not os.access(instance.data.parent, os.W_OK, effective_ids=True):
            raise PostgresError(f"{instance.user} must be able to write to {instance.data.parent}, to make new copies")
    if not first:
        if not instance.secret.exists():
            raise PostgresError(f"{instance.secret} is missing: copy it from the node that was set up with --first")
        return
    if instance.secret.exists():
        raise PostgresError(f"{instance.secret} exists, so another node was the first: leave out --first")
    if any((instance.data / name).exists() for name in ("standby.signal", "recovery.signal")):
        raise PostgresError(f"{instance.data} is a standby or in recovery: use --first on the primary")
    if instance.control_data()["wal_level setting"] == "minimal":
        raise PostgresError("wal_level is minimal: set it to replica, restart PostgreSQL, and run this again")
    if any((instance.data / "pg_tblspc").iterdir()):
        raise PostgresError(f"{instance.data} has tablespaces, which the recipe cannot copy")


def _make_state(instance: Instance, *, first: bool) -> None:
    """Create the folder in one step: without its file `incomplete`, a node's database would count as the cluster's."""
    if first:
        # A restored backup has the terms of the cluster that it came from.
        for path in (wal.history_file(instance, number) for number in wal.known_timelines(instance)):
            if (plain := timelines.without_stamps(files.read(path))) != files.read(path):
                files.edit(path, plain)
    draft = instance.state.with_name(f"{instance.state.name}.new")
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(0o700)
    files.write(draft / "term", "0\n")
    if not first:
        files.write(draft / upstream.incomplete(instance).name, NOT_COPIED)
    draft.rename(instance.state)
    files.sync(instance.state.parent)


def _stop_debians_unit(instance: Instance) -> None:
    if Path("/run/systemd/system").is_dir():
        folder = instance.config_file.parent
        command = ["systemctl", "stop", f"postgresql@{folder.parent.name}-{folder.name}.service"]
        environment = {**TOOL_ENVIRONMENT, "PATH": os.defpath}
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if done.returncode:
            raise failure(command[0], done.stderr)


@contextmanager
def _as_its_user(instance: Instance) -> Iterator[None]:
    """Give up root's rights for writing in the user's folders, where a link could point anywhere."""
    account, before = pwd.getpwnam(instance.user), (os.geteuid(), os.getegid())
    os.setegid(account.pw_gid)
    os.seteuid(account.pw_uid)
    try:
        yield
    finally:
        os.seteuid(before[0])
        os.setegid(before[1])
