"""Reading a snapshot must not crash a corosync that reloads meanwhile, as it does several times after a failover."""

from __future__ import annotations

import subprocess

import pytest

from coroctl.model import Availability
from coroctl.sources.corosync import api, tools
from pycorosync.cmap import Cmap, TrackType
from tests.on_node import corosync_control as control

RELOADED_SECTIONS = ("config.", "logging.", "nodelist.", "nozzle.", "quorum.", "totem.", "uidgid.")
"""A reload deletes keys of these, above all those that the file does not have."""


@pytest.mark.parametrize("ask", [api.ask, api.ask_list])
def test_the_libraries_list_no_key_that_a_reload_could_delete(ask, monkeypatch):
    listed = []
    iterate = Cmap.iter

    def record_keys(cmap, prefix=""):
        for item in iterate(cmap, prefix):
            listed.append(item.key)
            yield item

    monkeypatch.setattr(Cmap, "iter", record_keys)
    snapshot = ask()
    assert (snapshot.availability, len(snapshot.nodes)) == (Availability.ANSWERED, 3)
    assert listed
    assert [key for key in listed if key.startswith(RELOADED_SECTIONS)] == []


def test_the_tools_list_no_key_that_the_first_reload_deletes():
    control.restart()
    control.await_whole()
    with Cmap.initialize() as cmap:
        cmap.track_add("", TrackType.DELETE | TrackType.PREFIX)
        subprocess.run(["corosync-cfgtool", "-R"], check=True, capture_output=True)
        notes = control.events(cmap, lambda seen: any(note.key == "nodelist.local_node_pos" for note in seen))
    assert [note.key for note in notes if note.key.startswith(tools.PREFIXES)] == []
