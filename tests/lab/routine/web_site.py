"""Sets up a web site on three ordinary hosts: Debian's nginx, with logrotate, fail2ban and ifupdown beside it."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from coroctl.lab import installation
from coroctl.lab.host.run import run
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.plan import gateway_of, ipv6_of
from coroctl.sources.corolistener.snapshot import snapshot_of
from tests.lab.corolistener import wall_clock

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

MASTER, NEXT, LAST = "node1", "node2", "node3"
PORT = 80
_PAGED = "/run/paged"

_NODE = """\
  node {{
    name: node{0}
    nodeid: {0}
    ring0_addr: 192.0.2.{0}
    ring1_addr: 198.51.100.{0}
    prio: {1}
    replication: on
  }}
"""
# The lease is twice the default, since tests share the processor. Every stall of the routine work is longer than that.
CONF = f"""\
totem {{
  version: 2
  cluster_name: shop
  config_version: 1
  transport: knet
}}
quorum {{
  provider: corosync_votequorum
}}
nodelist {{
{_NODE.format(1, 100)}{_NODE.format(2, 40)}{_NODE.format(3, 10)}}}
logging {{
  to_syslog: yes
  to_logfile: yes
  logfile: /var/log/corosync/corosync.log
}}
ihttpd {{
  count: 1
  port0: {PORT}
}}
corolistener {{
  cloud_ip: 192.0.2.200
  cloud_ip_dev: eth0
  port: 420
  lease_ms: 2000
  service: nginx.service
}}
"""

_CONFIGURE = """
rm -f /usr/sbin/policy-rc.d /etc/fail2ban/jail.d/*
systemd-sysusers
mkdir -p /var/log/nginx /var/www/html
hostname > /var/www/html/index.html
touch /etc/nginx/users /var/log/nginx/error.log
cat > /etc/nginx/sites-available/default <<END
server {{
    listen {port};
    root /var/www/html;
    location /admin {{ auth_basic admin; auth_basic_user_file users; }}
}}
END
printf '[DEFAULT]\\nusedns = no\\n[nginx-http-auth]\\nenabled = true\\n' > /etc/fail2ban/jail.local
printf '#!/bin/sh\\ntest -s /var/www/html/index.html\\n' > /etc/corolistener/has-page
mkdir -p /etc/corolistener/hooks.d
cat > /etc/corolistener/hooks.d/pager <<'END'
#!/bin/sh
echo "${{COROLISTENER_ALARM:-$COROLISTENER_EVENT}} $COROLISTENER_TEXT" >> {paged}
END
chmod +x /etc/corolistener/has-page /etc/corolistener/hooks.d/pager
cat > /etc/network/interfaces <<END
iface eth0 inet static
    address {address}/24
    gateway {gateway}
iface eth0 inet6 static
    address {address6}/64
    gateway {gateway6}
END
mkdir -p /run/network
echo eth0 > /run/network/ifstate.eth0
"""


def set_up(make_lab: MakeLab, folder: Path, *, conf: str = CONF, script: str = "", ssh: bool = False) -> Lab:
    """Return the lab when its daemons have been started with the service installed. `script` installs more."""
    packages = installation.unpacked("routine")
    (folder / "corosync.conf").write_text(conf)
    lab = make_lab(Wanted(listener=True, ordinary=True, networks=2, ssh=ssh, conf=folder / "corosync.conf"))

    def install(name: str) -> None:
        lab.run(name, "systemctl", "stop", "corolistener", "corosync", timeout_s=90)
        run(["cp", "-a", *map(str, packages.iterdir()), f"/proc/{lab.init_pid(name)}/root/"], timeout_s=120)
        address = lab.plan.node(name).addresses[0]
        ipv4 = {"address": address, "gateway": gateway_of(address)}
        ipv6 = {f"{key}6": ipv6_of(value) for key, value in ipv4.items()}
        lab.run(name, "sh", "-ec", _CONFIGURE.format(port=PORT, paged=_PAGED, **ipv4, **ipv6) + script)

    with ThreadPoolExecutor() as pool:
        list(pool.map(install, lab.names))
    wall_clock.install(lab, "corosync", "corolistener")
    lab.make_whole("corolistener")
    return lab


def term(lab: Lab) -> int | None:
    """Return the term of the lease. It also rises if the master loses the role and gets it back."""
    mastership = snapshot_of(lab.snapshot(MASTER)).mastership
    return mastership.lease.term if mastership and mastership.lease else None


def take_pages(lab: Lab) -> dict[str, str]:
    """Return the text of each alarm or other event that has run the hook since the last call, by its name."""
    pages = {}
    for name in lab.names:
        for line in lab.run(name, "sh", "-c", f"cat {_PAGED}; rm -f {_PAGED}").splitlines():
            alarm, _, text = line.partition(" ")
            pages[alarm] = f"the hook on {name}: {text}"
    return pages
