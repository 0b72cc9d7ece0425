"""Switchovers on real cores whose master cannot unmount the shared disk."""

from __future__ import annotations

import asyncio
import json

import pytest

from coroctl.changes import ChangeKind
from coroctl.control.change import ChangeClient, Report
from coroctl.control.operations import OperationRequest
from coroctl.control.take_back import Reversal
from coroctl.model import Trouble
from coroctl.sim.clock import SECOND
from coroctl.sources.corolistener.snapshot import snapshot_of
from tests.alarms.build import changed
from tests.cli.shell import Shell
from tests.daemon.simulated import master, simulated

pytestmark = pytest.mark.thorough

ALARM = Trouble("a member cannot be unmounted", "srv.mount cannot be unmounted", code="STILL_MOUNTED")
STUCK = "node1 could not release the service's disk (srv.mount cannot be unmounted)"


def hold_disk(cluster, seconds=1000):
    for node in cluster.sim_nodes.values():
        node.services.shared_disk = True
    services = cluster.sim_nodes[1].services
    services.mounted = True
    services.busy_until = cluster.timeline.now + seconds * SECOND
    cluster.served[1].warnings = (ALARM,)


def read_snapshot(cluster):
    return snapshot_of(cluster.served[1].picture())


@pytest.mark.parametrize("words", ["promote node2", "priority node3 500", "priority node1 0"])
async def test_the_master_gets_its_rank_back_and_serves_again(tmp_path, monkeypatch, capsys, nobody, words):
    async with simulated(tmp_path) as cluster:
        hold_disk(cluster)
        assert await Shell(cluster, 1, monkeypatch).type(*words.split(), "--yes", "--json") == 1
        assert (master(cluster), [node.prio for node in read_snapshot(cluster).nodes]) == (1, [100, 40, 10])
    printed = capsys.readouterr()
    assert json.loads(printed.out)["outcome"]["disk_not_released"] is True
    assert f"{STUCK}, so the switchover was taken back. Now node1 serves" in printed.err


async def test_a_disk_that_comes_free_in_time_changes_nothing(tmp_path, monkeypatch, nobody):
    async with simulated(tmp_path) as cluster:
        hold_disk(cluster, seconds=2)
        assert await Shell(cluster, 1, monkeypatch).type("promote", "node2", "--yes") == 0
        assert master(cluster) == 2


async def test_a_suspension_stays_and_says_how_to_get_the_service_back(tmp_path, monkeypatch, capsys, nobody):
    async with simulated(tmp_path) as cluster:
        hold_disk(cluster)
        shell = Shell(cluster, 1, monkeypatch)
        assert await shell.type("suspend", "node1", "--yes") == 1
        errors = capsys.readouterr().err
        assert STUCK in errors
        assert await shell.type(*errors.rpartition("coroctl ")[2].split(), "--yes") == 0
        assert master(cluster) == 1


async def test_the_master_is_promoted_if_the_former_priority_is_not_enough(tmp_path):
    async with simulated(tmp_path) as cluster:
        before = read_snapshot(cluster)
    reversal = Reversal(None, lambda: changed(3, before, prio=200), None, before, 1)
    assert reversal.choose_change(2) == OperationRequest(ChangeKind.PROMOTE, 1)


async def test_a_successor_that_has_got_the_disk_meanwhile_is_left_alone(tmp_path, monkeypatch, nobody):
    async with simulated(tmp_path) as cluster:
        before = read_snapshot(cluster)
        assert await Shell(cluster, 1, monkeypatch).type("promote", "node2", "--yes") == 0
        client = cluster.served[1].client()
        reversal = Reversal(ChangeClient(client), lambda: snapshot_of(client.snapshot()), client.clock, before, 1)
        stuck = Report("failed", STUCK, "", (), 13, about_master=True)
        report = await asyncio.to_thread(reversal.carry_out, 2, stuck, print)
        assert (master(cluster), read_snapshot(cluster).node(2).prio) == (2, 101)
    assert "NOT taken back: node2 has the lease by now" in report.sentence
