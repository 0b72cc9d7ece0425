"""What an operator sees of a node whose storage port may be closed, and how it returns to service."""

import asyncio

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.decision.events import ClosingPorts
from coroctl.decision.lease_types import Identity
from coroctl.decision.settings import SECOND, Settings
from coroctl.model import Manager
from coroctl.sources.corolistener.snapshot import status_of
from tests.cli.shell import Shell
from tests.daemon.simulated import master, simulated


@pytest.mark.parametrize("proxmox", [False, True])
async def test_resume_returns_it_without_a_new_file_once_the_agent_has_ended(tmp_path, monkeypatch, capsys, proxmox):
    async with simulated(tmp_path, Settings(Identity(1, ""), (), failback=proxmox, read_only=proxmox)) as cluster:

        async def advice():
            snapshot = status_of(await asyncio.to_thread(cluster.served[3].client().snapshot)).snapshot
            snapshot = snapshot._replace(manager=Manager("Proxmox VE", ()) if proxmox else None)
            return [one.todo for one in alarms(snapshot, 0) if one.code.startswith("node.")]

        shell, holder = Shell(cluster, 3, monkeypatch), cluster.sim_nodes[master(cluster)]
        holder.deliver(ClosingPorts(frozenset({2})))
        cluster.run(SECOND)
        assert await advice() == ["reboot node2, then open its port, then run coroctl resume node2"]
        assert await shell.type("promote", "node2", "--yes") == 4
        assert "node2: its storage port may be closed" in "".join(capsys.readouterr())
        assert await shell.type("resume", "node2", "--yes") == 4
        assert "its fence agent is still running" in "".join(capsys.readouterr())
        holder.deliver(ClosingPorts(frozenset()))
        assert await shell.type("resume", "node2", "--yes") == 0
        assert "coroctl fence test node2" in capsys.readouterr().out
        assert (await advice(), holder.loaded.version) == ([], 1)
