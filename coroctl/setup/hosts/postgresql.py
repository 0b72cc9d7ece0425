"""Check the hosts' databases for the recipe postgresql-replicated, and return to a single server for ``--undo``."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from coroctl.recipes.postgresql.access.hba import BEGIN as HBA_BEGIN
from coroctl.recipes.postgresql.set_up import NOT_COPIED, OLDEST_VERSION
from coroctl.recipes.postgresql.upstream import ROLE
from coroctl.setup.hosts.record import former
from coroctl.shell_commands import word

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.setup.hosts.survey import Facts

RECIPE: Final = "postgresql-replicated"
_FIRST_USER_OID: Final = 16384

# The recipe's cluster is known by its start.conf, which was saved. The administrator may have created others since.
_INSTANCE: Final = """\
set -e
start=$({saved} | grep '^/etc/postgresql/[0-9].*/start.conf$') || exit 0
folder=${{start%/*}}; name=${{folder##*/}}; version=$(basename "${{folder%/*}}")
as_user() {{ runuser -u postgres -- "$@"; }}
setting() {{ as_user "/usr/lib/postgresql/$version/bin/postgres" -D "$folder" -C "$1"; }}
data=$(setting data_directory); data=$(realpath "$data"); state=$data.coroctl
""".format(saved=former("list_files"))
HAS_OWN_DATABASE: Final = f'{_INSTANCE}[ ! -d "$state" ] || grep -qsF "{NOT_COPIED}" "$state/incomplete"'
"""Succeeds on a host other than the first whose database has never been replaced by a copy."""
KEEP_COPY_DISABLED: Final = f"""{HAS_OWN_DATABASE} && exit
[ ! -d "$data" ] || as_user touch "$data/standby.signal"
{former("leave_file")} "$start\""""
END_RECOVERY: Final = f"""{_INSTANCE}[ ! -d "$state" ] || as_user rm -f "$data/standby.signal\""""
RELEASE: Final = f"""{_INSTANCE}\
hba=$(setting hba_file)
if grep -qF '{HBA_BEGIN}' "$hba"; then
    as_user sed -i --follow-symlinks -E -e '/^{HBA_BEGIN}$/,/^$/ {{
        /^(# coroctl: .*|local  postgres     postgres  peer|)$/d; }}' -e '/^host.* {ROLE} /d' "$hba"
fi
[ ! -d "$state" ] || as_user mv -T "$state" "$state.undone-$(date +%s)"
sync -f "${{data%/*}}\""""
START_IF_ENABLED: Final = f"""{_INSTANCE}! grep -qx auto "$start" || systemctl start "postgresql@$version-$name\""""
START_ALONE: Final = f"""{_INSTANCE}\
as_user sed -i 's/^disabled$/auto/; /^# corolistener starts/d' "$start"
systemctl daemon-reload
systemctl start "postgresql@$version-$name"
as_user psql -Xq --cluster "$version/$name" -c 'SET synchronous_commit = local; DO $$ BEGIN
    DROP OWNED BY {ROLE}; DROP ROLE {ROLE}; EXCEPTION WHEN undefined_object THEN NULL; END $$'"""


def clusters(host: Facts) -> list[list[str]]:
    """Return the version, name, port and status of each of Debian's database clusters."""
    return [line.split()[:4] for line in host.login.run("pg_lsclusters --no-header").text.splitlines()]


def problems(hosts: Sequence[Facts], *, forced: bool) -> Iterator[str]:
    """Yield what to correct first. `forced` accepts that a host other than the first has data of its own."""
    found = {host.name: clusters(host) for host in hosts if _is_installed(host)}
    for host in hosts:
        yield from of_host(host, is_kept=host is hosts[0], forced=forced)
    if len({(rows[0][0], rows[0][2]) for rows in found.values() if rows}) > 1:
        yield "the hosts differ in the version or the port of PostgreSQL: see pg_lsclusters"
    if found and hosts[0].name not in found:
        yield f"{hosts[0].name} has no database, but {next(iter(found))} has: name the host whose data to keep first"
    for version, _, port, _ in found.get(hosts[0].name, [])[:1]:
        offers_it = f"apt-cache depends postgresql | grep -qwF {word(f'postgresql-{version}')}"
        yield from (
            f"install PostgreSQL {version} on {host.name} first, with port {port}, as on {hosts[0].name}"
            for host in hosts
            if host.name not in found and not (port == "5432" and host.passes(offers_it))
        )


def of_host(host: Facts, *, is_kept: bool, forced: bool) -> Iterator[str]:
    """Check the database of one host, if it has PostgreSQL. `is_kept`: its data becomes the cluster's."""
    if not _is_installed(host):
        return
    name, rows = host.name, clusters(host)
    if len(rows) != 1:
        yield f"{name} has {len(rows)} PostgreSQL clusters (pg_lsclusters), and a set-up over ssh needs exactly one"
    elif float(rows[0][0]) < OLDEST_VERSION:
        yield f"{name} has PostgreSQL {rows[0][0]}, and the recipe needs {OLDEST_VERSION} or newer"
    elif is_kept and "recovery" in rows[0][3]:
        yield f"the database on {name} is a standby: name the host with the newest data first"
    else:
        yield from _of_data(host, *rows[0][:2], is_kept=is_kept, forced=forced)


def _is_installed(host: Facts) -> bool:
    return host.has_file("/usr/lib/postgresql/*/bin/postgres")


def _of_data(host: Facts, version: str, name: str, *, is_kept: bool, forced: bool) -> Iterator[str]:
    """Check the files of a database, which need not run. The recipe's own checks would fail halfway."""
    server = f"{word(f'/usr/lib/postgresql/{version}/bin/postgres')} -D {word(f'/etc/postgresql/{version}/{name}')}"
    data = host.login.output(f'data=$(runuser -u postgres -- {server} -C data_directory) && realpath "$data"').strip()
    paths = host.login.output(f"cd {word(data)} && find -H base pg_tblspc -ignore_readdir_race -maxdepth 2").split()
    if host.passes(f"mountpoint -q {word(data)} || ! runuser -u postgres -- test -w {word(data)}/.."):
        yield f"on {host.name}, postgres cannot rename {data}: move the data into a subfolder of a folder that it owns"
    if host.has_file(f"{data}.coroctl"):
        yield f"{host.name} has the state of an earlier cluster: move {data}.coroctl away"
    if is_kept and any(path.endswith("_init") for path in paths):
        yield f"{host.name} has unlogged tables or sequences, which would be emptied: run ALTER ... SET LOGGED first"
    if is_kept and any(path.startswith("pg_tblspc/") for path in paths):
        yield f"{host.name} has tablespaces, which the recipe cannot copy: move their contents, and drop them"
    has_data = any(int(oid) >= _FIRST_USER_OID for path in paths for oid in re.findall(r"/(\d+)", path))
    if has_data and not (is_kept or forced or host.has_file(f"{data}/standby.signal")):
        yield f"{host.name} has PostgreSQL data of its own: name it first to keep that, or dump it and give --force"
