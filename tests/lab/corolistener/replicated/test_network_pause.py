"""With the timing that a new cluster gets, a short pause of the network only delays the database's clients."""

from __future__ import annotations

import os

import pytest

from coroctl.lab import lifecycle
from coroctl.lab.host.processes import this_process
from tests.checker.client import Client
from tests.checker.network_pause import session_survives
from tests.lab.corolistener.cluster import edit
from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture
def lab():
    """`make_lab` would set a token of its own, with which corosync loses its quorum in the pause."""
    name = f"t{os.getpid()}-pause"
    wanted = lifecycle.Wanted(name=name, listener=True, witness=True, service="postgresql-replicated")
    yield Lab(lifecycle.up(wanted, owner=this_process()))
    lifecycle.down(name)


def test_a_session_survives_a_pause_of_three_seconds(lab):
    """Two hosts need ping_target, which moves the role sooner than the lease does unless it waits, too."""
    with Client(lab.plan) as client:
        edit(lab, lambda text: text.replace("replica_sync: 1", f"replica_sync: 1\n  ping_target: {client.address}"))
        # A master takes up ping_target only when it gets the role.
        master = next(name for name in lab.names if name != client.query("SELECT node()")[0])
        promote = ("coroctl", "promote", master, "--yes")
        lab.until(lambda: lab.ask(master, *promote, timeout_s=120).returncode == 0, 120, "a switchover")
        status = ("coroctl", "postgresql", "status")
        lab.until(lambda: not any(lab.ask(host.name, *status).returncode for host in lab.plan.hosts), 120, "a standby")
        assert session_survives(lab, client.session(), [master], 3)
        assert session_survives(lab, client.session(), lab.names, 3)
