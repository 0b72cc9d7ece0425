"""A change in progress is not shown as a fault, and a fault is not kept back for long."""

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.analysis.alarms.samples import StandingAlarms
from coroctl.cli import all_clusters
from coroctl.model import Cause, Configuration
from coroctl.sources.remote import settling
from coroctl.sources.remote.answer import Answer
from coroctl.sources.remote.feed import RemoteFeed
from coroctl.sources.remote.settling import DIRECTION_S, SETTLE_S, Settling
from coroctl.sources.remote.views import combined
from tests.alarms.build import NOW
from tests.alarms.outside import CONF, answer, everybody
from tests.sources.remote.fake_ssh import until
from tests.sources.remote.samples import Cluster

DOWN = [(2, 3, 1)]
CONTRADICTIONS = {
    "starting node": [answer(1, [1, 2]), answer(2, [1, 2]), answer(3, [3])],
    "rejoining node": everybody(down=[(1, 3, 0), (1, 3, 1)]),
    "lagging members": [answer(1, [1, 2]), answer(2), answer(3)],
    "new file": [answer(1), answer(2), answer(3, configuration=Configuration(CONF, 8, 8, "ef" * 32))],
    "file not loaded": everybody(configuration=Configuration(CONF, 8, 7, "ab" * 32)),
    "booting host": [answer(1), answer(2), Answer("n3", 3, problem=Cause("unreachable"))],
}


def doubts(*steps):
    """Return for each (time, answers) whether they are held back."""
    state = Settling()
    return [state.take(combined(answers), at) or state.is_doubtful for at, answers in steps]


@pytest.mark.parametrize("answers", CONTRADICTIONS.values(), ids=CONTRADICTIONS)
def test_a_contradiction_counts_once_it_has_lasted(answers):
    assert doubts((0, answers), (1, everybody()), (9, answers)) == [True, False, True]
    assert doubts((0, answers), (2, answers), (SETTLE_S, answers), (9, answers)) == [True, True, False, False]


def test_a_fault_that_all_agree_on_is_not_held_back():
    offline = Answer("n3", 3, problem=Cause("unreachable"))
    assert doubts((0, everybody()), (1, [answer(1, [1, 2]), answer(2, [1, 2]), offline])) == [False, False]


def test_ever_new_contradictions_prolong_the_doubt_only_to_its_limit():
    assert doubts(*enumerate(CONTRADICTIONS.values()))[:5] == [True, True, True, True, False]


def one_way(seconds):
    """Yield a snapshot for each second of a link on which pings arrive only at n2."""
    seen = None
    for at in range(seconds):
        seen = combined([answer(own, down=DOWN, at=at, pings=10 + at * (own == 2)) for own in (1, 2, 3)], seen)
        yield seen


def test_a_command_waits_for_the_direction_only_of_a_link_between_readable_nodes():
    def is_conclusive(snapshots, now):
        state = Settling()
        for at, one in enumerate(snapshots):
            state.take(one, at)
        return state.is_conclusive(now)

    both_ways = [combined(everybody(down=DOWN))] * 4
    unread = [combined([*everybody(down=DOWN)[:2], Answer("n3", 3, problem=Cause("denied"))])] * 4
    assert is_conclusive([combined(everybody())], 0)
    assert is_conclusive(one_way(4), 3)
    assert is_conclusive(unread, 3)
    assert not is_conclusive(both_ways, 3)
    assert is_conclusive(both_ways, DIRECTION_S)


def test_watch_tells_the_direction_once_it_is_known():
    standing = StandingAlarms()
    news = [standing.take(one, alarms(one, NOW), NOW) for one in one_way(6)]
    assert [one.alarm.finding.key for begun, _ in news for one in begun] == ["link/pair", "link/one-way"]
    assert not any(over for _, over in news)


def test_the_direction_is_found_without_the_figures(hosts, monkeypatch):
    monkeypatch.setattr(settling, "DIRECTION_S", 60)
    cluster = Cluster(names=("a1", "a2"), down=((1, 2),))
    for own, count in ((1, "5"), (2, "$(date +%s%N | cut -c6-13)")):
        hosts.add(cluster, own)
        line = f'echo "stats.knet.node{3 - own}.link0.rx_ping_packets (u64) = {count}"'
        script = f'case "$*" in *schedmiss) cat "$NODE/statistics"; {line} ;; -m*) ;; *) cat "$NODE/keys" ;; esac'
        hosts.program(f"a{own}/bin/corosync-cmapctl", script)
    with RemoteFeed(["a1", "a2"], ssh=hosts.ssh, figures_s=60) as feed:
        first, second = feed.conclusion(30).views
    assert not first.pinged
    assert second.pinged[0][2] >= 2


def test_the_feed_keeps_back_a_passing_difference_but_a_command_out_of_time_reports_it(hosts, feed_of, monkeypatch):
    cluster = Cluster(names=("a1", "a2"))
    for own in (1, 2):
        hosts.add(cluster, own)
    feed = feed_of("a1", "a2")
    monkeypatch.setattr(settling, "SETTLE_S", 60)
    monkeypatch.setattr(settling, "LONGEST_S", 60)
    hosts.write("a2/etc/corosync/corosync.conf", cluster.conf() + "# new\n")
    until(feed, lambda answers: answers[0].files != answers[1].files)

    def differs(snapshot):
        return "configuration.differs" in [one.code for one in alarms(snapshot, NOW)]

    assert not differs(feed.latest().snapshot)
    assert differs(feed.conclusion(0))
    monkeypatch.setattr(settling, "SETTLE_S", 0)
    until(feed, lambda _: differs(feed.latest().snapshot))


@pytest.mark.parametrize(("clusters", "seconds"), [(1, 8), (50, 32.5), (500, 50)])
def test_the_default_timeout_grows_with_the_clusters(clusters, seconds):
    assert all_clusters.default_timeout(clusters) == seconds


def test_a_host_is_tried_at_once_when_its_node_rejoins(hosts, feed_of, monkeypatch):
    monkeypatch.setattr("coroctl.sources.remote.host.RETRY_S", (600,))
    cluster = Cluster(names=("a1", "a2"))
    for own in (1, 2):
        hosts.add(cluster, own)
    hosts.write("a1/keys", cluster.keys().replace("2.status (str) = joined", "2.status (str) = left"))
    login = hosts.write("a2/login", 'echo "ssh: connect to host a2: No route to host" >&2; exit 255')
    hosts.write("192.0.2.2/login", login.read_text())
    feed = feed_of("a1")
    assert feed.answers()[1].problem.code == "unreachable"
    login.unlink()
    hosts.add(cluster, 1)
    until(feed, lambda answers: answers[1].snapshot is not None)
