"""The guards that keep reinstalled packages and filled directories away from this host. Nothing is written here."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.routine.host_work import isolation

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="lab")]


def test_the_guards_refuse_what_is_shared_or_large(make_lab, tmp_path):
    (tmp_path / "node1/shared").mkdir(parents=True)
    lab = make_lab(Wanted(nodes=2, storage=str(tmp_path)))

    assert isolation.list_ways_to_the_host(lab, "node1") == ["/var/lib/shared"]
    assert isolation.list_ways_to_the_host(lab, "node2") == []

    lab.run("node1", "mount", "-o", "remount,size=1g", "/tmp")
    for folder, reason in (
        ("/var/lib/shared", "not a tmpfs|shared$"),
        ("/var/log", "not a tmpfs"),
        ("/tmp", "not small"),
    ):
        with pytest.raises(AssertionError, match=f"(?m){reason}"):
            isolation.require_small_file_system(lab, "node1", folder)
    lab.run("node1", "mount", "-o", "remount,size=16m", "/tmp")
    isolation.require_small_file_system(lab, "node1", "/tmp")
