"""The panel of a cluster manager's resources."""

from __future__ import annotations

import pytest

from tests.sources.test_manager_resources import cluster, failure, promotable, resource
from tests.sources.test_managers import PLAIN
from tests.tui.feeds import ByHand, console_of, shows

BROKEN = cluster(
    promotable("Unpromoted", "Promoted", "Unpromoted"),
    f'<group id="site">{resource("ip", "node1")}{resource("web")}{resource("proxy")}</group>',
    resource("backup", target_role="Stopped"),
    edits=(failure(reason="[b]no file[/b]"),),
)


@pytest.mark.parametrize("key", ["v", "x"])
async def test_the_panel_shows_why_and_follows_the_cluster(key: str) -> None:
    feed = ByHand()
    async with console_of(feed, "/nonexistent").run_test(size=(120, 40)) as pilot:
        while feed.publish is None:
            await pilot.pause()
        feed.say(PLAIN)
        await shows(pilot, "3 of 3 votes")
        await pilot.press("v")
        assert pilot.app.focused.id == "nodes"
        feed.say(BROKEN)
        await shows(pilot, "Resources ")
        await pilot.press(key)
        assert pilot.app.focused.id == "resources"
        for words in ("it depends on web", "★node2 node1 node3", "[b]no file[/b]", "2 stopped, 3 running, 1 disabled"):
            await shows(pilot, words)
        await pilot.press("enter")
        await shows(pilot, "ocf:heartbeat:Dummy")
        await pilot.press("escape")
        feed.say(cluster(resource("web", "node3")))
        await shows(pilot, "2 running")
