"""``coroctl accept-data-loss`` and ``promote`` as an operator types them, on real cores with a simulated database."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from coroctl.decision.actions import Alarm
from coroctl.decision.events import SharedDisk
from coroctl.decision.lease_types import Identity
from coroctl.decision.settings import Settings
from coroctl.model import Stale
from tests.cli.changing.test_machine import ONE, THREE, TWO, typed, until
from tests.daemon.simulated import master, simulated
from tests.schedules import faults
from tests.schedules.database_faults import FOR_GOOD
from tests.simulator.fault_types import Fault, Kind

if TYPE_CHECKING:
    from pathlib import Path

WITH_DATABASE = Settings(Identity(1, ""), (), replica_sync=1)


async def test_the_loss_is_accepted_only_while_the_service_waits(
    tmp_path: Path, monkeypatch: Any, capsys: Any, nobody: None
) -> None:
    async with simulated(tmp_path, WITH_DATABASE, replicas=3) as cluster:
        assert cluster.database is not None
        copies, second = cluster.database.copies, cluster.sim_nodes[TWO]
        assert await typed(cluster, THREE, monkeypatch, "accept-data-loss", "node1", "--yes") == 4
        assert "does not wait for the data of node1" in capsys.readouterr().err
        await until(lambda: copies[TWO].log is not None)
        cluster.sim_nodes[ONE].power_off()
        copies[THREE].log = None
        await until(lambda: second.state is not None and second.state.replica.waits_for == (ONE,))
        assert await typed(cluster, THREE, monkeypatch, "accept-data-loss", "node1", "--dry-run") == 0
        assert "are lost for good" in capsys.readouterr().out
        assert master(cluster) is None
        assert await typed(cluster, THREE, monkeypatch, "accept-data-loss", "node1", "--yes") == 0
        assert "node2 is master" in capsys.readouterr().out
        assert master(cluster) == TWO


async def test_promote_says_that_it_waits_for_the_replica(
    tmp_path: Path, monkeypatch: Any, capsys: Any, nobody: None
) -> None:
    async with simulated(tmp_path, WITH_DATABASE, replicas=3) as cluster:
        assert cluster.database is not None
        copy, printed = cluster.database.copies[TWO], []
        copy.lags_until = FOR_GOOD
        promoting = asyncio.ensure_future(typed(cluster, THREE, monkeypatch, "promote", "node2", "--yes"))

        def waits() -> bool:
            printed.append(capsys.readouterr().out)
            return "waiting for the replica on node2 to catch up" in "".join(printed)

        await until(waits)
        assert master(cluster) == ONE
        copy.lags_until = 0
        assert await promoting == 0
        assert master(cluster) == TWO


async def test_a_single_copy_is_accepted_for_the_master_until_the_other_has_caught_up(
    tmp_path: Path, monkeypatch: Any, capsys: Any, nobody: None
) -> None:
    async with simulated(tmp_path, WITH_DATABASE, replicas=2) as cluster:
        assert cluster.database is not None
        await until(lambda: bool(cluster.database.acknowledged))
        cluster.database.copies[THREE].lags_until = FOR_GOOD
        await until(lambda: not cluster.sim_nodes[THREE].state.replica.caught_up)
        assert await typed(cluster, ONE, monkeypatch, "accept-single-copy", "node3", "--yes") == 4
        assert "name the master" in capsys.readouterr().err
        before = len(cluster.database.acknowledged)
        assert await typed(cluster, ONE, monkeypatch, "accept-single-copy", "node2", "--yes") == 0
        assert "lost for good if the disk of node2 fails" in capsys.readouterr().out
        await until(lambda: len(cluster.database.acknowledged) > before)
        cluster.database.copies[THREE].lags_until = 0
        await until(lambda: cluster.sim_nodes[TWO].state.files.settings.replication.others is Stale.OFF)


@pytest.mark.parametrize(("command", "disk"), [("accept-data-loss", False), ("confirm-dead", True)])
async def test_the_wait_for_a_node_that_was_removed_by_hand_is_ended_by_its_id(
    tmp_path, monkeypatch, capsys, nobody, command, disk
):
    async with simulated(tmp_path, None if disk else WITH_DATABASE, replicas=0 if disk else 3) as cluster:
        for sim_node in cluster.sim_nodes.values():
            sim_node.services.shared_disk = disk
            sim_node.deliver(SharedDisk(disk))
        second = cluster.sim_nodes[TWO]
        await until(lambda: second.state.disk.wanted.former.before or second.state.replica.caught_up)
        cluster.sim_nodes[ONE].power_off()
        faults.begin(cluster, Fault(0, Kind.BY_HAND_EVERYWHERE, extra=(1, "remove=1")))
        if not disk:  # The two others would be enough, until the removal is decided.
            cluster.database.copies[THREE].fails_until = FOR_GOOD
        await until(lambda: second.holds() and second.state.alarms & {Alarm.TAKEOVER, Alarm.POSITIONS})
        await until(
            lambda: ONE not in second.state.files.voters.weights and ONE not in second.state.environment.members
        )
        silent_at = cluster.timeline.now + cluster.template.promise_us
        await until(lambda: cluster.timeline.now > silent_at)
        assert master(cluster) is None
        assert await typed(cluster, TWO, monkeypatch, command, "7", "--yes") != 0
        assert "no node is called" in capsys.readouterr().err
        assert await typed(cluster, TWO, monkeypatch, command, "1", "--yes") == 0
        await until(lambda: master(cluster) == TWO)
