"""The alarms of clusters as operators have reported them (tests/data/real_clusters)."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.sources.snapshot_json import from_json
from coroctl.tui.presenters.band import votes
from tests.alarms.build import NOW, too_long

FOLDER = Path(__file__).parents[1] / "data/real_clusters"
LAST = "; one more failure loses quorum"
SAID = {
    "l01-quorum-device-casts-no-vote": {"margin": f"the quorum device casts no vote{LAST}"},
    "l02-removed-node-stays": {"margin": "the failure of one node can cost the cluster its quorum"},
    "l03-waits-for-all": {"quorum": "node1 has no quorum: corosync waits until all nodes have been online at once"},
    "l04-expected-votes-left": {"margin": f"corosync expects 4 votes, but the cluster has only 3{LAST}"},
    "l05-left-but-its-link-is-up": {"margin": f"node3 is not a member, although its link is up{LAST}"},
    "l06-mtu-of-one-link": {"link.mtu": "link 0 to node3 carries packets of 546 bytes only, 1446 to other nodes"},
    "l07-quorum-by-hand": {
        "quorum.split": "corosync needs only 1 of 3 votes: two partitions can be quorate (split brain)",
        "node": "node3 is offline",
    },
    "l08-qnetd-killed": {"margin": f"the quorum device casts no vote: it has no connection to node2:5403{LAST}"},
}


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.json")), ids=lambda file: file.stem)
def test_the_alarms_of_a_real_cluster(file: Path) -> None:
    snapshot = from_json(json.loads(file.read_text()))
    found = alarms(snapshot, NOW)
    gauge = votes(snapshot, None)
    assert (gauge.present >= gauge.quorum) == snapshot.quorate
    assert too_long(snapshot) == []
    assert {alarm.code: alarm.text for alarm in found} == SAID[file.stem]
    assert not any("witness" in alarm.todo for alarm in found), "there is no corolistener"
