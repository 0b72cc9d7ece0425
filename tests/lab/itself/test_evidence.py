"""The report of a failed test tells why a daemon has restarted."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.evidence import journals

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="lab")]


def test_the_journals_show_a_kill_by_the_guard_although_another_node_is_off(make_lab):
    lab = make_lab(Wanted(listener=True))
    lab.until(lambda: lab.roles("node1").get(1) == "M", 120, "node1 to be master")
    lab.kill("node3")
    lab.freeze("node1", "corolistener")
    lab.until(lambda: "guard: the lease ended" in journals([lab], 0), 60, "the line of the guard")
    assert "node3:\nno journal: " in journals([lab], 0)
