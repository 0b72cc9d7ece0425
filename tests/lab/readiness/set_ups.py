"""The healthy clusters on which the quiet faults are made. Each has two hosts and a witness."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from coroctl.lab.lifecycle import Wanted

SCRIPT = "/etc/coroctl-lab/vmmgr.py"
HAPROXY_CFG = "/etc/haproxy/haproxy.cfg"
BRIDGE = "ip link add guests up type bridge"


class SetUp(NamedTuple):
    wanted: Wanted
    prepare: str = ""
    """A shell script for both hosts, which adds what a real site has and the lab lacks."""
    key: str = ""
    """A line for the section `corolistener`."""


_OWN_ACCOUNT = f"""
useradd --system labpage
printf '[Service]\\nUser=labpage\\nExecStart=/usr/bin/python3 -IS {SCRIPT}\\n' > /etc/systemd/system/vmmgr.service
systemctl daemon-reload
systemctl try-restart vmmgr
"""

_BACKEND = f"""
sed -i '/http-request return/i\\
    default_backend app\\
\\
backend app\\
    server app 127.0.0.1:8080 check\\
\\
frontend application\\
    bind 127.0.0.1:8080\\
    no log' {HAPROXY_CFG}
sed -i 's/# monitor fail if .*/monitor fail if {{ nbsrv(app) eq 0 }}/' /etc/haproxy/coroctl.cfg
systemctl restart haproxy
"""
"""Without the line that the recipe offers for a backend, neither a check nor a drill notices a dead one."""

_LOGIN = """
ip=$(awk '$1 == "cloud_ip:" {print $2}' /etc/corosync/corosync.conf)
printf '#!/bin/sh\\nexec psql postgresql://lab:lab@%s/lab -c SELECT\\n' $ip > /usr/local/sbin/log-in
chmod 755 /usr/local/sbin/log-in
"""
"""Without a service_check that logs in, a drill passes on a server that refuses its clients."""

_BRIDGED_GUEST = f"""
echo 'ExecStartPre=-{BRIDGE}' >> /etc/systemd/system/libvirtd.service
systemctl daemon-reload
{BRIDGE}
for vm in $(virsh -q list --name); do
    virsh attach-device --config $vm /dev/stdin <<END
<interface type='bridge'><source bridge='guests'/><model type='e1000'/><rom enabled='no'/></interface>
END
done
"""

_PAIR = Wanted(nodes=2, witness=True, listener=True, token_ms=3000, lease_ms=3000, heartbeat_ms=300)

UNIT = SetUp(replace(_PAIR, extra_ips=("ipv6",)), _OWN_ACCOUNT)
DATABASE = SetUp(replace(_PAIR, service="postgresql", fencing="agent"), _LOGIN, "service_check: /usr/local/sbin/log-in")
HAPROXY = SetUp(replace(_PAIR, service="haproxy"), _BACKEND)
VMS = SetUp(replace(_PAIR, vms=1, disks=True, adopt=True, fencing="agent"), _BRIDGED_GUEST)
