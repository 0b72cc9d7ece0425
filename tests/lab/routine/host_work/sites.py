"""The two clusters on which the work is done: Samba on a shared disk, and nginx on every node."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.lab import installation
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.services import catalog
from tests.lab.routine import web_site
from tests.lab.routine.host_work.clients import DOCUMENT, FileUser, WebUser
from tests.lab.routine.web_site import MASTER, NEXT

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

LEASE_MS = 5000
"""What `coroctl init` gives a service with data."""

_BOOT_LIKE_A_SERVER = """
rm -f /usr/sbin/policy-rc.d
systemctl add-wants coroctl-lab.target multi-user.target
systemctl start multi-user.target timers.target
sync -f /etc
"""
# The drop-in is the guide's. Without it, smbd would serve the bare mount point while the mount restarts.
# The helper's records tell a later installation of the package that the operator has disabled smbd.
_ENABLE_SAMBA = f"""
mkdir -p /etc/systemd/system/smbd.service.d
printf '[Unit]\\nRequiresMountsFor={catalog.SAMBA.data}\\n' > /etc/systemd/system/smbd.service.d/disk.conf
DPKG_MAINTSCRIPT_PACKAGE=samba deb-systemd-helper enable smbd.service nmbd.service samba-ad-dc.service
systemctl disable smbd.service
"""
_ENABLE_NGINX = f"""
echo {DOCUMENT} > /var/www/html/{DOCUMENT}
systemctl enable nginx fail2ban logrotate.timer
"""


class Site(NamedTuple):
    name: str
    set_up: Callable[[MakeLab, Path], Lab]
    user: type[FileUser | WebUser]
    server: str
    """The unit that answers the clients."""
    configuration: str
    """The server's main file in /etc."""
    setting: str
    """A line for the end of that file, which changes the server and still lets it work."""
    print_configuration: str
    """The command with which the server prints the settings that it reads."""
    disk: str = ""
    """The mount point of the shared disk."""


def _set_samba_up(make_lab: MakeLab, _folder: Path) -> Lab:
    wanted = Wanted(listener=True, witness=True, service="samba", ordinary=True, ssh=True)
    lab = make_lab(replace(wanted, lease_ms=LEASE_MS, token_ms=5000))
    for name in (MASTER, NEXT):
        lab.run(name, "sh", "-ec", _ENABLE_SAMBA + _BOOT_LIKE_A_SERVER, timeout_s=120)
    write = f"cd {catalog.SAMBA.data}; mountpoint .; echo {DOCUMENT} > {DOCUMENT}; sync -f ."
    lab.until(lambda: not lab.ask(MASTER, "sh", "-ec", write).returncode, 90, "the shared disk")
    _register_ufw(lab)
    return lab


def _set_nginx_up(make_lab: MakeLab, folder: Path) -> Lab:
    conf = web_site.CONF.replace("service: nginx.service", f"node_check: http://127.0.0.1:{web_site.PORT}/")
    conf = conf.replace("lease_ms: 2000", f"lease_ms: {LEASE_MS}")
    lab = web_site.set_up(make_lab, folder, conf=conf, script=_ENABLE_NGINX, ssh=True)
    for name in lab.names:
        lab.run(name, "sh", "-ec", _BOOT_LIKE_A_SERVER, timeout_s=120)
    _register_ufw(lab)
    return lab


def _register_ufw(lab: Lab) -> None:
    """Tell the master's dpkg of the packages of an ordinary lab. The server's packages have hidden their status."""
    status = Path(f"/proc/{lab.init_pid(MASTER)}/root/var/lib/dpkg/status")
    known = set(status.read_text().splitlines())
    ordinary = installation.unpacked("ordinary") / "var/lib/dpkg/status"
    paragraphs = ordinary.read_text().split("\n\n") if ordinary.exists() else []  # The host may have them all.
    with status.open("a") as file:
        file.writelines(f"{text}\n\n" for text in paragraphs if text.partition("\n")[0] not in known)


SAMBA = Site(
    name="samba",
    set_up=_set_samba_up,
    user=FileUser,
    server="smbd.service",
    configuration="/etc/samba/smb.conf",
    setting="max connections = 77",
    print_configuration="testparm -s",
    disk=catalog.SAMBA.data,
)
NGINX = Site(
    name="nginx",
    set_up=_set_nginx_up,
    user=WebUser,
    server="nginx.service",
    configuration="/etc/nginx/nginx.conf",
    setting="worker_rlimit_nofile 777;",
    print_configuration="nginx -T",
)
