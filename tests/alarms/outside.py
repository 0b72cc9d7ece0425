"""A cluster without corolistener as each of its hosts answers over ssh, for each test to break."""

from coroctl.analysis.alarms import alarms
from coroctl.model import Availability, Configuration, Link, Node, NodeStatus, Quorum, Snapshot, Source, Token
from coroctl.sources.remote.answer import Answer
from coroctl.sources.remote.views import combined
from tests.alarms.build import NOW

CONF, KEY = "/etc/corosync/corosync.conf", "/etc/corosync/authkey"


def answer(own, members=None, *, size=3, down=(), ring=5, pings=10, at=0.0, **how):
    """Return the answer of one host. `down`: (node, node, link) for each link that is down within the membership."""
    every = range(1, size + 1)
    members = members or every

    def link(to, number):
        is_up = to in members and (own, to, number) not in down and (to, own, number) not in down
        ends = (f"10.{number}.0.{own}", f"10.{number}.0.{to}")
        return Link(number, *ends, True, is_up, 1397, 300, 1, 1, pings=None if is_up else pings)

    nodes = tuple(
        Node(
            one,
            f"n{one}",
            f"10.0.0.{one}",
            NodeStatus.JOINED if one in members else NodeStatus.LEFT,
            votes=1,
            config_version=7,
            links=() if one == own else (link(one, 0), link(one, 1)),
        )
        for one in every
    )
    quorum = Quorum(len(members), size // 2 + 1, size, size, (), f"{min(members)}.{ring:x}")
    snapshot = Snapshot(
        Source.COMMANDS,
        Availability.ANSWERED,
        "web",
        nodes,
        quorum.present >= quorum.needed,
        local=own,
        quorum=quorum,
        configuration=Configuration(CONF, 7, 7, "ab" * 32),
        token=Token(3000, 10, 0, 0),
    )._replace(**how)
    return Answer(f"n{own}", own, snapshot, at=at, asked=NOW + at, skew_ms=0, files={CONF: "ab" * 32, KEY: "cd" * 32})


def everybody(size=3, **how):
    return [answer(own, size=size, **how) for own in range(1, size + 1)]


def said(answers, before=None):
    return [one.text for one in alarms(combined(answers, before), NOW)]
