"""The lease and the token that coroctl init chooses, and what its plan says about them."""

from __future__ import annotations

import pytest

from coroctl.cli.main import main
from coroctl.conf.document import Document
from coroctl.daemon.service.members import Members
from coroctl.setup import service_units
from tests.cli.changing import test_init
from tests.conf.samples import changed

conf = test_init.conf
REPLICA = "--service db.service --standby-service replica.service"


@pytest.fixture
def init(conf, monkeypatch, capsys):
    """Return a function that runs init, and returns the lease and the token in the file, and the output."""

    def run(options, totem="", *, shared_disk=False):
        monkeypatch.setattr(service_units, "members", lambda _service: Members())
        monkeypatch.setattr(Members, "has_shared_disk", shared_disk)
        conf.write_bytes(changed("config_version: 7", f"config_version: 7\n  {totem}", test_init.PLAIN))
        assert main(["init", "--file", str(conf), "--virtual-ip", "10.0.0.100", *options.split(), "--yes"]) == 0
        written = Document.parse(conf.read_bytes())
        return written.get("corolistener.lease_ms"), written.get("totem.token"), capsys.readouterr().out

    return run


@pytest.mark.parametrize(
    ("options", "totem", "lease", "token", "pause", "failover"),
    [
        ("", "", None, None, "0.6", "takes about 1.2 s."),
        ("--service web.service", "", None, None, "0.6", "about 1.7 s, plus the service's start"),
        (REPLICA, "", "5000", "4000", "3.4", "about 5.7 s, plus the service's start"),
        (f"{REPLICA} --lease-ms 1000", "", "1000", None, "0.6", "about 1.7 s"),
        (f"{REPLICA} --lease-ms 7000", "", "7000", "6000", "5.4", "about 7.7 s"),
        (f"{REPLICA} --heartbeat-ms 500", "", "5600", "4600", "3.6", "about 6.3 s"),
        (REPLICA, "token: 1000", "5000", "1000", "1.6", "about 5.7 s"),
        (REPLICA, "token: 10000", "5000", "10000", "3.4", "about 5.7 s"),
        ("--node-check http://127.0.0.1:8008/primary --node-check-passes one", "", "5000", "4000", "3.4", "node check"),
    ],
)
def test_a_service_with_a_replica_gets_a_long_lease_and_given_values_stay(
    init, options, totem, lease, token, pause, failover
):
    *written, said = init(options, totem)
    assert written == [lease, token]
    assert f"rides out a network pause of {pause} s." in said
    assert failover in said
    assert ("corosync's timeouts limit that pause" in said) == (totem == "token: 1000")


@pytest.mark.parametrize(
    ("options", "totem", "failover"),
    [
        ("", "", "waits until you confirm"),
        ("--fencing agent", "", "about 10.4 s, plus fencing"),
        ("--fencing agent --lease-ms 1000", "", "about 8.0 s, plus fencing"),
        ("--fencing agent", "token: 30000", "about 20.4 s, plus fencing"),
    ],
)
def test_the_failover_of_a_shared_disk_waits_for_fencing(init, options, totem, failover):
    assert failover in init(f"--service db.service {options}", totem, shared_disk=True)[-1]


def test_the_token_of_another_cluster_manager_is_left_alone(init):
    lease, token, said = init(REPLICA, "cluster_uuid: 1f")
    assert (lease, token) == ("5000", None)
    assert "pause of 2.6 s.\ncorosync's timeouts limit that pause, with a token of 3650 ms" in said
