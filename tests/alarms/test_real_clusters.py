"""The alarms of clusters as operators have reported them (tests/data/real_clusters)."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from coroctl.alarms import alarms
from coroctl.sources.snapshot_json import from_json
from tests.alarms.build import NOW

FOLDER = Path(__file__).parents[1] / "data/real_clusters"
NONE = {"margin": "no reserve is left: the next failure stops the cluster"}
DEVICE = {"margin": "no reserve is left without the quorum device's vote"}
SAID = {
    "l01-quorum-device-casts-no-vote": DEVICE | {"quorum.device": "the quorum device casts no vote"},
    "l02-removed-node-stays": NONE,
    "l03-waits-for-all": {
        "quorum": "node1 has no quorum: it waits until it has seen all nodes at once (1 of 2 votes)",
        "node": "node2 is configured and was never seen",
    },
    "l04-expected-votes-left": NONE
    | {"quorum.expected": "corosync expects 4 votes, and there are 3: an old expected_votes"},
    "l05-left-but-its-link-is-up": {
        "margin": "no reserve is left without node3",
        "node": "node3 has left the cluster, though it runs: its link is up",
    },
    "l06-mtu-of-one-link": {"link.mtu": "link 0 to node3 carries 546 bytes, and 1446 to other nodes"},
    "l07-quorum-by-hand": {
        "quorum.split": "corosync needs 1 of 3 votes: nodes without contact can be quorate at the same time",
        "node": "node3 has left the cluster",
    },
    "l08-qnetd-killed": DEVICE
    | {"quorum.device": "the quorum device casts no vote: it has no connection to node2:5403"},
}


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.json")), ids=lambda file: file.stem)
def test_the_alarms_of_a_real_cluster(file: Path) -> None:
    found = alarms(from_json(json.loads(file.read_text())), NOW)
    assert {alarm.code: alarm.text for alarm in found} == SAID[file.stem]
    assert not any("witness" in alarm.todo for alarm in found), "there is no corolistener"
