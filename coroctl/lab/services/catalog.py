"""The real services that a lab can run, and the commands with which an operator would set each of them up.

The user ``lab`` (password ``lab``) may connect from anywhere. A database server has the database ``lab`` with the table
``numbers``, and ``SELECT node()`` returns the name of the node that answers. Samba has the share ``lab``, and the
node's name is in the file ``name`` of the share ``node``.
"""

from __future__ import annotations

from dataclasses import dataclass

from coroctl.recipes.known import RECIPES

PAGE = "page"
"""The default: `manager_stub`, which needs neither packages nor a disk."""
ACCOUNT = "lab"
"""The name of the database, its user, and the password."""


@dataclass(frozen=True, slots=True)
class Service:
    name: str
    """Also the group of scripts/debian-packages that has its packages."""
    units: str
    """The value of ``service`` in corosync.conf."""
    port: int
    program: str
    """The file name of the server's executable."""
    data: str
    """The mount point of the shared disk."""
    configure: str
    """A shell script for every node."""
    fill: str
    """A shell script that creates the data. It runs after `configure`, on the node with the mounted disk."""

    @property
    def mount_unit(self) -> str:
        return f"{self.data[1:].replace('/', '-')}.mount"


_CONFIGURE_MARIADB = """\
printf '[mysqld]\\nbind-address = 0.0.0.0\\n' > /etc/mysql/mariadb.conf.d/60-coroctl-lab.cnf
"""

_FILL_MARIADB = """\
chown mysql: /var/lib/mysql
mariadb-install-db --user=mysql --skip-test-db --skip-name-resolve
mariadbd --user=mysql --bootstrap <<'END'
FLUSH PRIVILEGES;
CREATE DATABASE lab;
CREATE TABLE lab.numbers (number integer PRIMARY KEY);
CREATE USER lab IDENTIFIED BY 'lab';
GRANT ALL ON lab.* TO lab;
CREATE DEFINER = lab FUNCTION lab.node() RETURNS text RETURN @@hostname;
END
"""

_POSTGRESQL_VERSION = "version=$(ls /usr/lib/postgresql | sort -n | tail -n 1); bin=/usr/lib/postgresql/$version/bin\n"

_POSTGRESQL_DATABASE = """\
runuser -u postgres -- $bin/postgres --single -D $cluster -c exit_on_error=on postgres <<'END'
CREATE USER lab PASSWORD 'lab'
CREATE DATABASE lab OWNER lab
END
runuser -u postgres -- $bin/postgres --single -D $cluster -c exit_on_error=on lab <<'END'
CREATE TABLE numbers (number integer PRIMARY KEY)
ALTER TABLE numbers OWNER TO lab
CREATE FUNCTION node() RETURNS text SECURITY DEFINER RETURN rtrim(pg_read_file('/proc/sys/kernel/hostname'), chr(10))
END
"""

_CONFIGURE_POSTGRESQL = f"""\
{_POSTGRESQL_VERSION}
chown postgres: /etc/postgresql /var/lib/postgresql
pg_createcluster --port 5432 --pgoption listen_addresses='*' $version main -- --no-sync
echo 'host lab lab all scram-sha-256' >> /etc/postgresql/$version/main/pg_hba.conf
"""

_FILL_POSTGRESQL = f"""\
{_POSTGRESQL_VERSION}
cluster=/etc/postgresql/$version/main
{_POSTGRESQL_DATABASE}"""

# No registry is needed: the container's root is an empty folder with the node's /usr. The node's own sandbox denies
# keyrings. With --cgroups=disabled the container stays in its unit's control group; --cgroups=split does that, too,
# but fails on a host with cgroup v1, whose controllers are read-only on a node.
_CONFIGURE_CONTAINER = f"""\
{_POSTGRESQL_VERSION}
root=/var/lib/database-root
mkdir -p $root/etc $root/usr $root/data /etc/containers
install -d -m 1777 $root/tmp
for folder in bin lib lib64; do ln -s usr/$folder $root/$folder; done
cp /etc/passwd /etc/group $root/etc
printf '[containers]\\nkeyring = false\\n' > /etc/containers/containers.conf
cat > /etc/containers/storage.conf <<END
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage"
END
cat > /etc/systemd/system/database.service <<END
[Unit]
Description=PostgreSQL in a container
RequiresMountsFor=/srv/database

[Service]
Type=notify
NotifyAccess=all
KillMode=mixed
ExecStart=/usr/bin/podman run --name=database --replace --rm --detach --sdnotify=conmon --cgroups=disabled \\\\
    --network=host --uts=host --user=postgres --stop-signal=SIGINT \\
    --volume=/usr:/usr:ro --volume=/srv/database:/data \\\\
    --rootfs $root $bin/postgres -D /data/main -c listen_addresses=* -c unix_socket_directories=/tmp
ExecStop=/usr/bin/podman stop --ignore database
ExecStopPost=/usr/bin/podman rm --force --ignore database
END
"""

_FILL_CONTAINER = f"""\
{_POSTGRESQL_VERSION}
cluster=/srv/database/main
chown postgres: /srv/database
runuser -u postgres -- $bin/initdb --no-sync --auth=scram-sha-256 --auth-local=peer $cluster
echo 'host lab lab all scram-sha-256' >> $cluster/pg_hba.conf
{_POSTGRESQL_DATABASE}"""

_CONFIGURE_SAMBA = """\
useradd --uid 2000 --no-create-home --shell /usr/sbin/nologin lab
mkdir -p /var/log/samba /srv/node
hostname > /srv/node/name
cat >> /etc/samba/smb.conf <<END

[lab]
   path = /srv/share
   read only = no
   sync always = yes

[node]
   path = /srv/node
END
printf 'lab\\nlab\\n' | smbpasswd -s -a lab
"""

MARIADB = Service(
    name="mariadb",
    units="var-lib-mysql.mount mysql.service",
    port=3306,
    program="mariadbd",
    data="/var/lib/mysql",
    configure=_CONFIGURE_MARIADB,
    fill=_FILL_MARIADB,
)
POSTGRESQL = Service(
    name="postgresql",
    units="postgresql.service",
    port=5432,
    program="postgres",
    data="/var/lib/postgresql",
    configure=_CONFIGURE_POSTGRESQL,
    fill=_FILL_POSTGRESQL,
)
CONTAINER = Service(
    name="container",
    units="database.service",
    port=5432,
    program="postgres",
    data="/srv/database",
    configure=_CONFIGURE_CONTAINER,
    fill=_FILL_CONTAINER,
)
SAMBA = Service(
    name="samba",
    units="srv-share.mount smbd.service",
    port=445,
    program="smbd",
    data="/srv/share",
    configure=_CONFIGURE_SAMBA,
    fill="chown lab: /srv/share\n",
)

SERVICES = {"mariadb": MARIADB, "mysql": MARIADB, "postgresql": POSTGRESQL, "container": CONTAINER, "samba": SAMBA}
NAMES = (PAGE, *SERVICES, *RECIPES)
