"""Walls of clusters whose states the test decides."""

from __future__ import annotations

from contextlib import asynccontextmanager

from coroctl.errors import CoroctlError
from coroctl.model import NodeId, NodeStatus, Quorum
from coroctl.tui.profile import Profile
from coroctl.tui.wall.app import WallApp
from coroctl.tui.wall.watched import Entry
from tests.alarms.build import NOW, SERVED, THREE, TWO, WELL, changed, node
from tests.tui.feeds import ByHand, FakeCluster


def without(snapshot, *offline):
    for one in offline:
        snapshot = changed(one, snapshot, status=NodeStatus.LEFT, role=None, links=(), hears=None, eligible=None)
        snapshot = changed(one, snapshot, heard_ms=None)
    quorum = snapshot.quorum._replace(present=len(snapshot.nodes) - len(offline))
    return snapshot._replace(quorum=quorum, quorate=quorum.present >= quorum.needed)


def of_size(count):
    nodes = tuple(node(NodeId(number))._replace(hears=None) for number in range(1, count + 1))
    return WELL._replace(nodes=nodes, quorum=Quorum(count, count // 2 + 1, count, count, ("Quorate",), "1.a"))


AT_RISK = without(WELL, THREE)
DOWN = changed(1, without(WELL, TWO, THREE), role=None)._replace(
    mastership=SERVED._replace(master=None, lease=None, since=NOW - 81)
)
FIVE = {"farm": of_size(64), "prod-asia": of_size(5), "prod-us": AT_RISK, "prod-eu": DOWN, "staging": WELL}


def no_history(*_):
    raise CoroctlError("no history")


class Stage:
    """A running wall, and the feeds of its clusters."""

    def __init__(self, names, profile, remember, entries):
        self.now = NOW
        self.feeds = {name: ByHand() for name in names}
        self.closely = []
        made = [
            Entry(name, FakeCluster(feed, "/dev/null", remember=remember), look_closely=self.closely.append)
            for name, feed in self.feeds.items()
        ]
        self.app = WallApp([one._replace(**entries.get(one.name, {})) for one in made], lambda: self.now, profile)

    async def say(self, snapshots, age=0):
        for name, snapshot in snapshots.items():
            if snapshot is not None:
                self.feeds[name].say(snapshot, age)
        self.app.look_at_all()
        await self.pilot.pause()

    @property
    def lines(self):
        return [strip.text for strip in self.app.screen._compositor.render_strips()]

    @property
    def text(self):
        return "\n".join(self.lines)


@asynccontextmanager
async def wall_of(snapshots, size=(120, 40), profile=Profile(theme="dark"), remember=no_history, **entries):  # noqa: B008
    """`snapshots`: by the cluster's name; None for one that does not answer. `entries`: other settings, by name.

    The wall reads histories in the background, so a test that gives it some by `remember` must wait for them.
    """
    stage = Stage(snapshots, profile, remember, entries)
    async with stage.app.run_test(size=size) as stage.pilot:
        while not all(feed.publish for name, feed in stage.feeds.items() if "cluster" not in entries.get(name, {})):
            await stage.pilot.pause()
        await stage.say(snapshots)
        yield stage
