"""`init --hosts` behind ufw, for a server with two ports of which the firewall admits one."""

import re

import pytest

from tests.lab.setting_up.bare_hosts import MARKS, bare_hosts
from tests.lab.setting_up.test_nginx import init, refusal

pytestmark = [*MARKS, pytest.mark.long(piece="variants")]

_SECOND_PORT = "echo 'server { listen 139; }' > /etc/nginx/conf.d/second.conf; systemctl restart nginx"
_STATE = "dpkg -l; ls /etc /var/lib; systemctl show -p MainPID nginx"


def test_a_closed_port_is_refused_before_any_change_and_the_advice_works():
    with bare_hosts(ordinary=True) as lab:
        lab.install_nginx()
        lab.shell(f"{_SECOND_PORT}; ufw allow 80/tcp; ufw allow from {lab.plan.cloud_ip}/24 to any port 420")
        lab.shell("ufw allow 5405/udp")
        lab.shell("systemctl stop nginx", "node3")
        before = lab.shell(_STATE)

        errors = refusal(lab, *init(lab))
        print(errors)
        assert f"from node1 and node2 to node3 ({lab.address('node3')}): TCP 139\n" in errors
        assert "give --service-port 80 instead" in errors
        assert "TCP 139" in refusal(lab, *init(lab), "--service-port", "139", "--dry-run")
        assert ", port 80\n" in lab.succeed(*init(lab), "--service-port", "80", "--dry-run")
        assert lab.shell(_STATE) == before

        lab.shell(f"ufw allow proto tcp to {lab.plan.cloud_ip} port 139")
        assert "Warning: unless the firewall's rules" in lab.succeed(*init(lab), "--dry-run")
        lab.shell(f"ufw delete allow proto tcp to {lab.plan.cloud_ip} port 139")

        for name, commands in re.findall(r"^On (\w+), as root:\n((?:  .*\n)+)", errors, re.MULTILINE):
            lab.shell(commands, name)
        assert ", port 80 and 139\n" in lab.succeed(*init(lab))
        lab.wait_ok("node1")
