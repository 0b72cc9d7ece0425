"""Debian's PostgreSQL with streaming replication. The program is `coroctl.recipes.postgresql`."""

from __future__ import annotations

from coroctl.recipes.recipe import Copy, File, InLab, On, Recipe, Run

_POSITION = "/etc/corolistener/postgresql-position"
_CHECK = "/etc/corolistener/postgresql-check"
_UNITS = ("coroctl-postgresql.service", "coroctl-postgresql-standby.service")

# What the package's installation does, and a user's database on the first node. A lab's disks are in memory.
_IN_LAB = """\
version=$(ls /usr/lib/postgresql | sort -n | tail -n 1); cluster=/etc/postgresql/$version/main
chown postgres: /etc/postgresql /var/lib/postgresql
pg_createcluster --port 5432 --pgoption wal_keep_size=128MB --pgoption shared_buffers=32MB $version main -- --no-sync
echo 'host lab lab all scram-sha-256' >> $cluster/pg_hba.conf
sql() { runuser -u postgres -- /usr/lib/postgresql/$version/bin/postgres --single -D $cluster -c exit_on_error=on $1; }
if [ "$(uname -n)" = @NODE_NAME@ ]; then
sql postgres <<'END'
CREATE USER lab PASSWORD 'lab'
CREATE DATABASE lab OWNER lab
END
sql lab <<'END'
CREATE TABLE numbers (number integer PRIMARY KEY)
ALTER TABLE numbers OWNER TO lab
CREATE FUNCTION node() RETURNS text SECURITY DEFINER RETURN rtrim(pg_read_file('/proc/sys/kernel/hostname'), chr(10))
END
fi
"""

# Until the standbys have their copies, a failover waits for the first node.
_WAIT_FOR_COPIES = """\
followed='import json, sys
states = {node["replica"]["state"] for node in json.load(sys.stdin)["nodes"] if node["replica"]}
sys.exit("primary" not in states or not states <= {"primary", "following"})'
for attempt in $(seq 120); do
    if coroctl status --json | python3 -c "$followed"; then exit 0; fi
    sleep 1
done
coroctl status
exit 1
"""

RECIPE = Recipe(
    name="postgresql-replicated",
    summary="PostgreSQL with synchronous streaming replication; a failover loses no acknowledged commit",
    packages="postgresql",
    programs=("/usr/lib/postgresql/*/bin/postgres",),
    keys={
        "service": _UNITS[0],
        "standby_service": _UNITS[1],
        "replica_position": _POSITION,
        "replica_sync": "1",
        # A restart replays the WAL since the last checkpoint, and a shutdown writes a checkpoint.
        "service_start_s": "300",
        "service_stop_s": "120",
        # A disk under a checkpoint can be slow for some seconds. Fourteen seconds without a response is a hang.
        "service_check": _CHECK,
        "service_check_interval_ms": "7000",
        "service_check_timeout_ms": "7000",
        "service_check_fall": "2",
    },
    node_keys={"replication": "on"},
    ports=(5432,),
    shared=tuple(f"/etc/postgresql/*/*/{name}" for name in ("postgresql.conf", "pg_*.conf", "conf.d", "environment")),
    files=(
        *(File(unit, f"/etc/systemd/system/{unit}") for unit in _UNITS),
        File("postgresql-position", _POSITION, 0o755),
        File("postgresql-check", _CHECK, 0o755),
    ),
    steps=(
        Run("systemctl daemon-reload"),
        Run("coroctl postgresql setup --first", On.FIRST),
        Copy("/etc/corolistener/postgresql.secret", "postgres"),
        Run("coroctl postgresql setup", On.OTHERS),
    ),
    notes=(
        "This node's database becomes the cluster's. Those of the other nodes are set aside and replaced by a copy.",
        "`coroctl postgresql setup` stops PostgreSQL; corolistener starts it again.",
        "Give all nodes the same postgresql.conf and pg_hba.conf: they are not replicated.",
    ),
    units=_UNITS,
    changes=("/etc/corolistener/postgresql.json", "/etc/postgresql/*/*/start.conf"),
    lab=InLab(packages="replicated", port=5432, before=_IN_LAB, after=_WAIT_FOR_COPIES),
)
