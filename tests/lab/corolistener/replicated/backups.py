"""A WAL archive in the lab's shared folder, kept with the manual's script, and a base backup to roll forward."""

from __future__ import annotations

import re
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.lab.host.run import until
from coroctl.lab.services.backups import PLACE
from tests.checker import application

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from tests.lab.lab import Lab

SETTINGS = {**application.SETTINGS, "archive_mode": "on", "archive_command": "/usr/local/bin/archive-wal %p %f"}
PORT = 5433
"""Of the restored server."""

_PAGE = Path(__file__).parents[4] / "docs/guide/postgresql-backups.md"
_WAIT_S = 600
_AS_POSTGRES = ("runuser", "-u", "postgres", "--")
_INSTALL = f"""\
install -d -o postgres {PLACE}/archive
ln -s {PLACE}/archive /mnt/archive
printf %s "$1" | install /dev/stdin /usr/local/bin/archive-wal
sync -f /mnt
"""
_RESTORE = f"""\
cd {PLACE}/base
echo 'local all all peer' > pg_hba.conf
printf '%s\\n' "restore_command = 'cp /mnt/archive/%f %p'" 'port = {PORT}' "listen_addresses = ''" > postgresql.conf
touch recovery.signal pg_ident.conf
/usr/lib/postgresql/*/bin/pg_ctl -D . -l log -t {_WAIT_S} start || {{ tail -n 30 log >&2; exit 1; }}
"""


def sql(lab: Lab, name: str, statement: str, port: int = 5432) -> str:
    return lab.run(name, *_AS_POSTGRES, "psql", f"-XAtp{port}", "lab", "-c", statement, timeout_s=_WAIT_S).strip()


def install_script(lab: Lab) -> None:
    [script] = re.findall(r"```sh\n(#!/bin/sh -e\nfile=.*?)```", _PAGE.read_text(), re.DOTALL)
    for host in lab.plan.hosts:
        lab.run(host.name, "sh", "-ec", _INSTALL, "sh", script)


def configure(lab: Lab, settings: Mapping[str, str]) -> None:
    """Give the servers of the recipe postgresql-replicated the `SETTINGS` and these, and restart them."""
    install_script(lab)
    lines = "".join(f"{name} = '{value}'\n" for name, value in {**SETTINGS, **settings}.items())
    edit = 'cd /etc/postgresql/*/main; printf %s "$1" >> postgresql.conf; sync -f .'
    for host in lab.plan.hosts:
        lab.run(host.name, "sh", "-ec", edit, "sh", lines)
    _restart(lab, "coroctl-postgresql")

    def knows_the_limit(name: str) -> bool:
        """A standby that starts before that keeps the former max_connections, even after its promotion."""
        control = lab.run(name, "sh", "-c", "/usr/lib/postgresql/*/bin/pg_controldata /var/lib/postgresql/*/main")
        return bool(re.search(rf"max_connections setting: +{SETTINGS['max_connections']}\n", control))

    until(lambda: all(knows_the_limit(host.name) for host in lab.plan.hosts), 180, "the new settings", every_s=0.3)
    _restart(lab, "coroctl-postgresql-standby")


def _restart(lab: Lab, unit: str) -> None:
    for host in lab.plan.hosts:
        lab.ask(host.name, "systemctl", "try-restart", unit, timeout_s=_WAIT_S)  # corolistener may take that over


def take(lab: Lab, master: str) -> None:
    """Take a base backup that has no WAL of its own, and confirm the archive."""
    lab.run(master, "rm", "-rf", f"{PLACE}/base")
    options = (f"--pgdata={PLACE}/base", "--checkpoint=fast", "--wal-method=none", "--no-manifest")
    lab.run(master, *_AS_POSTGRES, "pg_basebackup", *options, timeout_s=_WAIT_S)
    lab.run(master, "coroctl", "postgresql", "confirm-archive", "--yes")


def wait_archived(lab: Lab, master: str) -> None:
    """Wait until the master's record covers all its WAL: it has noted every gap by then."""
    end = sql(lab, master, "SELECT pg_switch_wal() - '0/0'")
    question = f"SELECT (pg_read_file('coroctl-archive.json')::json ->> 'wal_until')::bigint >= {end}"
    until(lambda: sql(lab, master, question) == "t", 180, "the archive to catch up", every_s=1)


def must_have_no_gap(lab: Lab, master: str) -> None:
    """Fail on the alarm, and on what would raise it. Whether a gap is real shows in `rolled_forward`."""
    gap = sql(lab, master, "SELECT pg_read_file('coroctl-archive.json')::json ->> 'gap'")
    assert not gap, f"the archive may have a gap: {gap}"
    for host in lab.plan.hosts:
        assert not lab.run(host.name, "find", "/var/lib/postgresql", "-name", "*.unarchived"), host.name
    verdict = lab.ask(master, "coroctl", "check").stdout
    assert "may have a gap" not in verdict, verdict


@contextmanager
def rolled_forward(lab: Lab, name: str) -> Iterator[None]:
    """Run the base backup on that node at `PORT`, with all that the archive has."""
    lab.run(name, *_AS_POSTGRES, "sh", "-ec", _RESTORE, timeout_s=_WAIT_S)
    try:
        until(lambda: sql(lab, name, "SELECT pg_is_in_recovery()", PORT) == "f", _WAIT_S, "the recovery", every_s=1)
        yield
    finally:
        lab.ask(name, *_AS_POSTGRES, "sh", "-c", f"/usr/lib/postgresql/*/bin/pg_ctl -D {PLACE}/base -m immediate stop")
