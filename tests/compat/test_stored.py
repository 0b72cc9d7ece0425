"""The files that nodes of former releases have written open with today's readers, and hold what those releases told.

store.sh says what had happened on these nodes. Their keys are throw-away data of a lab.
"""

import gzip
import hashlib
import json
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from coroctl.conf.cluster import identity, read_cluster
from coroctl.conf.files import load_document
from coroctl.conf.lint import lint
from coroctl.daemon.config_files.history import History
from coroctl.daemon.config_files.staged_file import StagedFile
from coroctl.daemon.event_log.database import EventDatabase, read_since
from coroctl.daemon.event_log.entries import as_json
from coroctl.daemon.fencing.fence_conf import parse_fences
from coroctl.daemon.inventory import json_rows
from coroctl.daemon.inventory.storage_thread import StorageThread
from coroctl.daemon.peers.cluster_keys import parse_keys
from coroctl.daemon.peers.encryption import state_tag
from coroctl.daemon.state import state_file

ARCHIVES = sorted(Path(__file__).parent.glob("releases/*/node*.tar.gz"))


class Node(NamedTuple):
    """A node's unpacked files, and the lines that facts.py printed on it."""

    root: Path
    number: int
    term: int
    lines: list[str]

    @property
    def conf(self):
        return self.root / "etc/corosync/corosync.conf"

    @property
    def state(self):
        return self.root / "var/lib/corolistener"

    def told(self, kind):
        found = [line.partition(" ")[2] for line in self.lines if line.startswith(f"{kind} ")]
        assert found
        return found

    def facts(self, kind):
        return [json.loads(text) for text in self.told(kind)]


@pytest.fixture(params=ARCHIVES, ids=lambda path: f"{path.parent.name}-{path.name.partition('.')[0]}")
def node(request, tmp_path):
    archive, name = request.param, request.param.name.partition(".")[0]
    subprocess.run(["tar", "-xzf", archive, "--no-same-owner", "-C", tmp_path], check=True)
    lines = gzip.decompress(archive.with_name(f"{name}.facts.gz").read_bytes()).decode().splitlines()
    return Node(tmp_path, int(name.removeprefix("node")), int(archive.with_name("term").read_text()), lines)


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


def test_both_releases_are_there():
    assert {"8f3fd1bf", "ace2a5d7"} <= {archive.parent.name for archive in ARCHIVES}


def test_configuration(node):
    assert [one for one in lint(node.conf.read_bytes()) if one.severity.value == "error"] == []
    nodes = read_cluster(load_document(node.conf)).nodes
    assert [{"name": one.name, "prio": one.prio, "suspended": one.suspended} for one in nodes] == node.facts("mark")
    fence_conf = (node.root / "etc/corolistener/fence.conf").read_bytes()
    fences = parse_fences(fence_conf, "fence.conf", {one.nodeid: one.name for one in nodes})
    assert (set(fences.devices), fences.warnings) == ({1, 2, 3}, ())


def test_key_and_vote(node):
    [key] = parse_keys((node.root / "etc/corolistener/authkey").read_bytes(), "authkey")
    assert [key.fingerprint] == node.told("key")
    tag = state_tag(key, read_cluster(load_document(node.conf)).cluster_name)
    record, problem = state_file.load(node.state / "state.json", node.number, [tag])
    assert problem == ""
    assert (record.vote.term, record.vote.node, record.trusted) == (node.term, 2, True)


def test_staged_change(node):
    staged, problem = StagedFile(node.conf, node.state).staged()
    assert problem == ""
    assert staged.identity == identity(node.conf.read_bytes())


def test_history(node):
    history = History(node.state / "conf")
    assert node.facts("history") == [
        {"number": number, "time": time, **file._asdict(), "actor": actor, "text": digest(history.read(number))}
        for number, time, file, actor in history.entries()
    ]


def test_events(node):
    database = EventDatabase(node.state / "events.db")
    database.open()
    try:
        rows = {row.id: as_json(row) for row in read_since(node.state / "events.db", 0, 10_000)}
    finally:
        database.close()
    told = node.facts("event")
    assert [{key: rows[event["id"]][key] for key in event} for event in told] == told


async def test_inventory(node):
    storage = StorageThread(node.state, print)
    try:
        inventory, remembered, *problems = storage.load()
    finally:
        storage.close()
    assert problems == ["", ""]
    vms = list(inventory.vms.values())
    replicas = [{"name": vm.name, "node": vm.node, "uuid": vm.uuid, "xml": digest(vm.xml.encode())} for vm in vms]
    assert replicas == node.facts("replica")
    wishes = [(told["wanted"], told["priority"], told["memory_mib"]) for told in node.facts("vm")]
    assert [(vm.wanted.value, vm.priority, vm.memory_mib) for vm in vms] == wishes
    assert [list(json_rows.plain(move).values())[:6] for move in inventory.moves] == node.facts("move")
    notes = json.loads((node.state / "machines.json").read_text())
    assert (sorted(remembered.managed), sorted(remembered.paused)) == (notes["managed"], notes["paused"])
