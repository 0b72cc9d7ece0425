"""A holder with protocol 4 serves without the entry of R12. The simulator assumes this, but cannot verify it."""

from __future__ import annotations

import re

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.compat import version_of
from tests.lab.corolistener.changes import Files
from tests.lab.corolistener.operations.test_distribution import hand_edit
from tests.lab.corolistener.operations.test_upgrade import PROGRAM, begin_with, install, running_version, unpack

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="packages"), pytest.mark.timeout(600)]

RELEASE = "75a06356"
POSITION = "/etc/corolistener/position"
SERVICE = "service: vmmgr.service"
WITNESS = "node3"


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=5000, lease_ms=4000)


def with_two_copies_and_a_witness(text):
    text, count = re.subn(r"(nodeid: 3\s+)prio: \d+(\s+)replication: on", r"\1prio: 0\2witness: on", text)
    assert count == 1
    return text.replace(SERVICE, f"{SERVICE}\n  replica_position: {POSITION}\n  replica_sync: 1")


def test_it_takes_over_beside_a_witness_that_refuses_the_clusters_file(cluster, tmp_path):
    lab, files = cluster.lab, Files(cluster)
    for name in lab.names:
        cluster.shell(name, f"printf '#!/bin/sh\\necho 0 0\\n' > {POSITION}; chmod 755 {POSITION}")
    cluster.edit(with_two_copies_and_a_witness)
    begin_with(cluster, unpack(RELEASE, tmp_path))
    install(cluster, WITNESS, PROGRAM)
    lab.run(WITNESS, "systemctl", "restart", "corolistener", timeout_s=60)
    first = cluster.settle()
    second = cluster.best(without=first)
    hand_edit(cluster, WITNESS, "s/lease_ms: 4000/lease_ms: 4100/")
    cluster.wait_line(WITNESS, "alarm", "what=conflict")

    marks = cluster.marks()
    lab.run(first, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.wait_line(second, "alarm", "what=not-staged", since=marks)  # The witness refuses the raised priority.
    files.wait_same(first, second, beyond=files.version(WITNESS))
    cluster.wait_eligible(first)

    marks = cluster.marks()
    lab.kill(second)
    cluster.checker.wait_answer(first)
    cluster.checker.prove(cluster.wait_line(first, "newest-data", since=marks))
    assert running_version(cluster, first) == version_of(RELEASE)
    assert not cluster.lines(first, "committed", since=marks)
    assert files.version(WITNESS) < files.version(first)
    cluster.finish(answered=(first, second, first))
