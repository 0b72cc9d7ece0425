"""What a snapshot becomes in the matrix and on the node screen."""

from __future__ import annotations

import pytest

from coroctl.analysis.alarms.samples import LinkSamples
from coroctl.model import Configuration, NodeId, NodeStatus, Qdevice, Reachability, Snapshot, Token
from coroctl.tui.presenters import node
from coroctl.tui.presenters.connectivity import findings, heat, matrix
from coroctl.tui.presenters.links import milliseconds, node_cells, problems, table
from coroctl_widgets import Tone
from tests.alarms.build import ONE, THREE, TWO, changed, link, reporting, with_reachability

WELL = reporting()
DOWN = link(0, TWO)._replace(connected=False)


def cells(snapshot: Snapshot) -> list[list[str]]:
    return [[cell.text for cell in row.cells[1:]] for row in matrix(snapshot, 80).rows]


def test_one_row_has_numbers_the_others_words() -> None:
    assert cells(WELL) == [["-", "0.30", "0.30"], ["ok", "-", "ok"], ["ok", "ok", "-"]]
    assert [column.label for column in matrix(WELL, 80).columns] == ["Node", "n1*", "n2", "n3"]


def test_a_one_way_cut_is_marked_at_both_ends() -> None:
    assert cells(with_reachability({TWO: (ONE,)}, WELL))[1:] == [["ok", "-", "no"], ["ok", "ok!", "-"]]


def test_a_cut_of_two_that_a_third_hears() -> None:
    assert cells(with_reachability({TWO: (ONE,), THREE: (ONE,)}, WELL))[1:] == [
        ["ok", "-", "SPLIT"],
        ["ok", "SPLIT", "-"],
    ]


def test_heartbeats_count_for_more_than_links() -> None:
    assert cells(with_reachability({ONE: (TWO,), THREE: None}))[0] == ["-", "0.30", "no"]


def test_of_many_nodes_the_sick_ones_come_first() -> None:
    numbers = [NodeId(number) for number in range(1, 41)]
    hears = tuple(Reachability(other, 90) for other in numbers)
    nodes = list(reporting(size=40).nodes)
    nodes[29] = nodes[29]._replace(status=NodeStatus.LEFT, links=(), hears=None)
    nodes[19] = nodes[19]._replace(hears=None)
    # These two do not hear each other, and all others hear both.
    nodes[34] = nodes[34]._replace(hears=tuple(one for one in hears if one.node != 37))
    nodes[36] = nodes[36]._replace(hears=tuple(one for one in hears if one.node != 35))
    found = matrix(WELL._replace(nodes=tuple(nodes)), 80)
    assert [column.label for column in found.columns] == [
        "Node",
        "n20",
        "n30",
        "n35",
        "n37",
        "n1*",
        "n2",
        "n3",
        "n4",
        "n5",
    ]
    assert found.rows[2].cells[4].text == found.rows[3].cells[3].text == "SPLIT"
    assert found.hidden[0].text == "31 healthy nodes are not shown"
    assert matrix(WELL._replace(nodes=tuple(nodes)), 24).hidden[0].text == "38 nodes are not shown"


@pytest.mark.parametrize(
    ("links", "status", "text", "tone"),
    [
        ((DOWN, link(1, TWO)), NodeStatus.JOINED, "0:down", Tone.WARN),
        ((DOWN,), NodeStatus.JOINED, "DOWN", Tone.BAD),
        ((DOWN,), NodeStatus.LEFT, "DOWN", Tone.DIM),
        ((link(0, TWO)._replace(latency_us=None),), NodeStatus.JOINED, "ok", Tone.NORMAL),
        ((), NodeStatus.JOINED, "heard", Tone.DIM),
    ],
)
def test_links_of_this_node(links: tuple[object, ...], status: NodeStatus, text: str, tone: Tone) -> None:
    found = matrix(changed(TWO, links=links, status=status), 80).rows[0].cells[2]
    assert (found.text, found.tone) == (text, tone)


def test_what_is_not_told_is_a_question_and_says_so() -> None:
    silent = with_reachability({TWO: None}, reporting(silent=(2, 3)))
    assert cells(silent)[1:] == [["ok", "-", "?"], ["ok", "heard", "-"]]
    assert [note.text for note in findings(silent, ())] == ["no report from n2 and n3"]
    assert table(silent, LinkSamples()).summary[0].text == "4 up, 2 not seen from here"
    assert node_cells(silent)[TWO][:2] == ("2/2?", Tone.DIM)
    assert [note.text for note in problems(silent, TWO)] == ["its links to n3 are not seen from here"]
    assert findings(WELL, ()) == ()


def test_numbers() -> None:
    assert [milliseconds(one) for one in (41, 994, 1000, 9_949, 40_000)] == ["0.04", "0.99", "1.0", "9.9", "40"]
    assert heat(10) == heat(100) == 0
    assert heat(100) < heat(1000) < heat(10_000) < heat(100_000) == heat(9_000_000) == 1


def test_the_table_has_a_row_a_link() -> None:
    memory = LinkSamples()
    memory.take(WELL, 1.0)
    assert [row.key for row in table(WELL, memory).rows] == ["2.0.1", "2.1.1", "3.0.1", "3.1.1", "3.0.2", "3.1.2"]
    row = table(reporting((1, 2, 0)), memory).rows[0]
    assert [cell.text for cell in row.cells][2:6] == ["0", "○ DOWN", "10.0.0.1 > 10.0.0.2", "-"]


def test_a_link_between_two_other_nodes_comes_first_with_both_addresses() -> None:
    snapshot = reporting((2, 3, 1))
    row = table(snapshot, LinkSamples()).rows[0]
    assert [cell.text for cell in row.cells][:5] == ["n2", "n3", "1", "○ DOWN", "10.1.0.2 > 10.1.0.3"]
    assert cells(snapshot)[1] == ["ok", "-", "1:down"]
    assert [note.text for note in problems(snapshot, THREE)] == ["link 1 to n2 is down (10.1.0.3 to 10.1.0.2)"]


def test_the_configuration_of_this_node_and_its_file() -> None:
    def told(snapshot: Snapshot) -> list[str]:
        return [note.text for note in node.facts(snapshot, snapshot.nodes[0])][4:-1]

    assert told(WELL) == [
        "version 7 is loaded, the current one",
        "/etc/corosync/corosync.conf, sha256 abababababab",
    ]
    ahead = WELL._replace(configuration=Configuration("/f", 7, 8, "cd" * 32))
    assert told(ahead)[1] == "/f IS VERSION 8, sha256 cdcdcdcdcdcd"
    assert told(WELL._replace(configuration=Configuration("/f", 7, None, "")))[1] == "/f cannot be read"
    assert told(changed(ONE, current=False))[0] == "version 7 is loaded: NOT the current one"


def test_only_this_nodes_own_corosync_tells_of_token_and_quorum_device() -> None:
    device = Qdevice("net", 1, alive=False, casts_vote=False)
    watched = WELL._replace(token=Token(3650, 47, 0, 0), qdevice=device)
    own, other = ([note.label + note.text for note in node.facts(watched, one)] for one in watched.nodes[:2])
    assert any(text.endswith("registered, not alive, casts 0 of 1 votes") for text in own)
    words = "rotation 47 ms, timeout 3650 ms, losses 0, retransmits 0"
    assert any(text.endswith(words) for text in own)
    assert [note.text for note in findings(watched, ())] == [f"token: {words}"]
    assert not any(text.startswith(("qdevice", "token")) for text in other)
