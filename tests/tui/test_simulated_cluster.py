"""Every screen works on the second implementation of `ClusterAccess`, and shows nothing of this host."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.demo.cluster import SimulatedCluster
from coroctl.demo.simulated import show
from coroctl.tui.app import Console
from tests.tui.feeds import shows

if TYPE_CHECKING:
    from pathlib import Path

    import pytest


async def test_every_screen_of_the_simulated_demo(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coroctl.demo.simulated.STEP_S", 1.0)  # fewer updates
    # The story goes by real time, and would change what the screens show.
    monkeypatch.setattr("coroctl.demo.simulated.show", lambda cluster, _, night: show(cluster, lambda: False, night))
    walk = (
        ((), "MASTER"),
        (("t",), "node1 is simulated and has no shell"),
        (("enter",), "Services and load of node1 are not available"),
        (("escape", "v"), "backup"),
        (("h",), "PAST"),
        (("i",), "node2 took over"),
        (("escape", "c"), "version 5, no errors, no warnings"),
        (("d",), "the two files are identical"),
        (("escape", "o"), "simulated.log"),
    )
    with (tmp_path / "simulated.log").open("w", buffering=1) as log:
        console = Console(SimulatedCluster(log))
        async with console.run_test(size=(200, 40)) as pilot:
            for keys, words in walk:
                await pilot.press(*keys)
                await shows(pilot, words)
            assert not {"1", "2", "3", "w"} & set(console.screen.active_bindings)
