"""All programs on a node count the recent failures alike, however long each has been running."""

import pytest

from coroctl.model import Token
from coroctl.sources.corosync import keys, recent
from tests.alarms.build import NOW, TWO, changed, link


@pytest.fixture(autouse=True)
def _own_file(monkeypatch, tmp_path):
    monkeypatch.setattr(recent, "FILE", tmp_path / "links.json")
    monkeypatch.setattr(recent, "_unstored", [])


def rises(downs, now):
    snapshot = changed(TWO, links=(link(0, TWO)._replace(downs=downs),), departures=downs)
    found = recent.with_recent(snapshot._replace(token=Token(3000, 5, downs, downs)), now)
    node = found.node(TWO)
    return {node.links[0].recent_failures, node.recent_departures, *found.token[4:]}


def test_a_rise_counts_for_ten_minutes():
    assert rises(10, NOW) == {0}
    assert rises(13, NOW + 40) == {3}
    assert rises(13, NOW + recent.LATELY_S + 1) == {0}


def test_a_restart_of_corosync_is_no_rise():
    rises(10, NOW)
    assert rises(1, NOW + 40) == {0}


def test_samples_of_other_programs_and_of_the_former_release_count():
    recent.FILE.write_text(f'[[{NOW}, {{"(2, 0)": 1, "token losses": 1, "retransmits": 1, "2": 1}}]]')
    assert rises(5, NOW + 1) == {4}


@pytest.mark.parametrize("text", ["", "[1]", '[[1, {"2": "x"}]]', "[[1, 2]]"])
def test_a_damaged_file_is_replaced(text):
    recent.FILE.write_text(text)
    assert (rises(1, NOW), rises(3, NOW + 1)) == ({0}, {2})


def test_a_program_that_may_not_write_counts_by_itself(monkeypatch, tmp_path):
    monkeypatch.setattr(recent, "FILE", tmp_path / "missing" / "links.json")
    assert (rises(1, NOW), rises(3, NOW + 1)) == ({0}, {2})


@pytest.mark.parametrize(("status", "joins", "departures"), [("joined", 1, 0), ("left", 1, 1), ("joined", 3, 2)])
def test_departures_follow_from_corosyncs_count_of_joins(status, joins, departures):
    [node] = keys.nodes({}, {"runtime.members.2.status": status, "runtime.members.2.join_count": joins})
    assert node.departures == departures
