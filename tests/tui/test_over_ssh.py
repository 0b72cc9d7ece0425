"""What the screens of a node and of the configuration take from the other nodes' views."""

from coroctl.analysis.alarms.samples import LinkSamples
from coroctl.model import Cause, Configuration, ManagedNode, ManagedResource, Manager
from coroctl.sources.remote.answer import Answer
from coroctl.sources.remote.views import combined
from coroctl.tui.presenters import config_file, links, node
from tests.alarms.outside import CONF, answer, everybody

REFUSED = Answer("n3", 3, problem=Cause("login-refused"))


def test_a_node_shows_its_links_from_either_end():
    snapshot = combined([*everybody(down=[(2, 3, 1)])[:2], REFUSED])
    _, rows, count = links.table(snapshot, LinkSamples(), 2)
    assert [row.cells[1].text for row in rows] == ["n3", "n1", "n1", "n3"]
    assert count[0].text == "1 down, 3 up"
    assert links.table(snapshot, LinkSamples(), 3).summary == count, "the other ends report them"


def test_a_node_shows_its_resources():
    resources = (
        ManagedResource("db", "promotable", "running", ("one", "two"), ("two",)),
        ManagedResource("web", "primitive", "failed", ("two",)),
    )
    nodes = tuple(ManagedNode(number, name, "online") for number, name in enumerate(("one", "two", "three"), 1))
    snapshot = combined(everybody(manager=Manager("Pacemaker", (), nodes, (), resources)))
    texts = [node.facts(snapshot, one)[-1].text for one in snapshot.nodes]
    assert texts == ["db", "db (promoted), web (failed)", "none"]


def test_files_are_compared_where_their_hashes_are_known():
    def compared(*answers):
        return [row.cells[-1].text for row in config_file.rows(combined(answers))][1:]

    assert compared(answer(1), answer(2), REFUSED) == [
        "same version; same file on disk",
        "same version; content not compared",
    ]
    edited = answer(2, configuration=Configuration(CONF, 7, 7, "ef" * 32))
    assert compared(answer(1), edited, answer(3))[0] == f"DIFFERS on disk: {CONF}"
