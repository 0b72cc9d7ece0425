"""Patroni and etcd keep PostgreSQL, and the virtual IP follows Patroni's primary (docs/guide/patroni.md).

The recipe has units, ports and folders of its own, so an etcd or a Patroni that the host already has is not touched.

``init`` gives such a cluster the long lease, so that a short network pause does not take the virtual IP away. That
delays no failover, because Patroni's ``ttl`` is at least 20 s.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.recipes import installer
from coroctl.recipes.recipe import Copy, File, InLab, On, Recipe, RecipeError, Run, name_of

if TYPE_CHECKING:
    from coroctl.conf.cluster import Cluster, NodeConf

_FOLDER = "/etc/coroctl-patroni"

_LAB_DATABASE = f"""\
export PGHOST=@CLOUD_IP@ PGUSER=postgres PGCONNECT_TIMEOUT=2 PGTARGETSESSIONATTRS=read-write
export PGPASSWORD="$(sed -n 's/.*username: postgres, password: "\\(.*\\)".*/\\1/p' {_FOLDER}/secrets.yml)"
timeout 200 sh -c 'until psql -Xqc "SELECT 1" >/dev/null 2>&1; do sleep 0.5; done'
psql -Xq -v ON_ERROR_STOP=1 <<'END'
CREATE USER lab PASSWORD 'lab';
CREATE DATABASE lab OWNER lab;
\\connect lab
CREATE TABLE numbers (number integer PRIMARY KEY);
ALTER TABLE numbers OWNER TO lab;
CREATE FUNCTION node() RETURNS text SECURITY DEFINER RETURN rtrim(pg_read_file('/proc/sys/kernel/hostname'), chr(10));
END
"""


def _values(cluster: Cluster, node: NodeConf) -> dict[str, str]:
    if cluster.hosts != cluster.nodes:
        raise RecipeError("Patroni needs etcd on every voter, so it cannot use a witness: give that node --prio NODE=0")
    addresses = [one.address for one in cluster.nodes]
    if ipv6 := next((address for address in addresses if ":" in address), ""):
        raise RecipeError(f"the recipe patroni needs IPv4 addresses or host names in the nodelist, not {ipv6}")
    names = (f"{'IP' if address.replace('.', '').isdecimal() else 'DNS'}:{address}" for address in addresses)
    servers = installer.ROOT.glob("usr/lib/postgresql/[0-9]*/bin/postgres")
    return {
        "POSTGRESQL_VERSION": max((server.parts[-3] for server in servers), key=float, default=""),
        "ETCD_PEERS": ",".join(f"{name_of(one)}=https://{one.address}:2480" for one in cluster.nodes),
        "ETCD_HOSTS": ",".join(f"{address}:2479" for address in addresses),
        "CERTIFICATE_NAMES": ",".join(names),
        "NEVER_PRIMARY": "true" if node.prio == 0 else "false",
    }


RECIPE = Recipe(
    name="patroni",
    summary="PostgreSQL under Patroni and etcd, and the virtual IP on its primary",
    packages="patroni etcd-server python3-etcd postgresql",
    programs=("/usr/bin/patroni", "/usr/bin/etcd", "/usr/lib/postgresql/*/bin/postgres"),
    keys={"node_check": "http://127.0.0.1:8008/primary", "node_check_passes": "one"},
    cannot_grow="etcd needs a new member and a new certificate: set etcd and Patroni up on the host yourself",
    files=(
        File("patroni.yml", f"{_FOLDER}/patroni.yml"),
        File("make-secrets", f"{_FOLDER}/make-secrets", 0o755),
        File("etcd.service", "/etc/systemd/system/coroctl-etcd.service"),
        File("patroni.service", "/etc/systemd/system/coroctl-patroni.service"),
    ),
    steps=(
        Run(f"{_FOLDER}/make-secrets", On.FIRST),
        *(Copy(f"{_FOLDER}/{name}", "postgres") for name in ("secrets.yml", "etcd.key", "etcd.crt")),
        Run("systemctl disable --now postgresql"),
        Run("systemctl daemon-reload"),
        Run("systemctl enable --now coroctl-etcd coroctl-patroni"),
    ),
    notes=(
        "Patroni creates a new database cluster on port 5432. Debian's own is stopped; its data stays.",
        "Open TCP ports 2479 and 2480 (etcd), 8008 (Patroni) and 5432 between the nodes.",
    ),
    units=("postgresql.service", "coroctl-etcd.service", "coroctl-patroni.service"),
    lab=InLab("patroni", 5432, after=_LAB_DATABASE, peer_ports=(2479, 2480, 8008)),
    more_values=_values,
)
