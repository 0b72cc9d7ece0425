"""The files that nodes of former releases have written open with today's readers, and hold what those releases told.

store.sh says what had happened on these nodes. Their keys are throw-away data of a lab. With the environment variable
RECORDING, the tests read the recording in that folder instead.
"""

import gzip
import hashlib
import json
import os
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
from coroctl.daemon.hypervisor.definition import from_text, unpacked
from coroctl.daemon.inventory import json_rows
from coroctl.daemon.inventory.storage_thread import StorageThread
from coroctl.daemon.node_config import master_config_of, read
from coroctl.daemon.peers.cluster_keys import parse_keys
from coroctl.daemon.peers.encryption import state_tag
from coroctl.daemon.state import state_file
from tests.compat import RECORDINGS, RELEASES, desk

FOLDERS = [Path(os.environ["RECORDING"])] if "RECORDING" in os.environ else [RECORDINGS / one for one in RELEASES]
WITH_VMS = [folder / f"node{number}.tar.gz" for folder in FOLDERS for number in (1, 2, 3)]
NEWER = [folder for folder in FOLDERS if folder.name not in ("8f3fd1bf", "ace2a5d7")]
"""The recordings that have a pair, an operator's files, and VMs with snapshots, NVRAM and a TPM."""
OF_PAIRS = [folder / f"pair/{name}.tar.gz" for folder in NEWER for name in ("node1", "node2", "witness")]
NUMBERS = {"node1": 1, "node2": 2, "node3": 3, "witness": 3}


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

    def told(self, kind, *, needed=True):
        found = [line.partition(" ")[2] for line in self.lines if line.startswith(f"{kind} ")]
        assert found or not needed
        return found

    def facts(self, kind):
        return [json.loads(text) for text in self.told(kind)]


def label(path):
    return "-".join(path.parts[-3 if path.parent.name == "pair" else -2 :]).partition(".")[0]


def lines_of(file):
    return gzip.decompress(file.read_bytes()).decode().splitlines()


@pytest.fixture
def node(archive, tmp_path):
    name = archive.name.partition(".")[0]
    subprocess.run(["tar", "-xzf", archive, "--no-same-owner", "-C", tmp_path], check=True)
    lines = lines_of(archive.with_name(f"{name}.facts.gz"))
    return Node(tmp_path, NUMBERS[name], int(archive.with_name("term").read_text()), lines)


def on(archives):
    return pytest.mark.parametrize("archive", archives, ids=label)


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


@on(WITH_VMS + OF_PAIRS)
def test_configuration(node):
    assert [one for one in lint(node.conf.read_bytes()) if one.severity.value == "error"] == []
    nodes = read_cluster(load_document(node.conf)).nodes
    assert [{"name": one.name, "prio": one.prio, "suspended": one.suspended} for one in nodes] == node.facts("mark")
    assert [one.name for one in nodes if one.witness] == node.told("witness", needed=False)
    stale = [f"{one.name} {one.stale.value}" for one in nodes if one.stale.value != "off"]
    assert stale == node.told("stale", needed=False)


@on(WITH_VMS)
def test_fence_conf(node):
    nodes = read_cluster(load_document(node.conf)).nodes
    fence_conf = (node.root / "etc/corolistener/fence.conf").read_bytes()
    fences = parse_fences(fence_conf, "fence.conf", {one.nodeid: one.name for one in nodes})
    assert (set(fences.devices), fences.warnings) == ({1, 2, 3}, ())


@on(WITH_VMS + OF_PAIRS)
def test_key_and_vote(node, archive):
    [key] = parse_keys((node.root / "etc/corolistener/authkey").read_bytes(), "authkey")
    assert [key.fingerprint] == node.told("key")
    tag = state_tag(key, read_cluster(load_document(node.conf)).cluster_name)
    record, problem = state_file.load(node.state / "state.json", node.number, [tag])
    assert problem == ""
    # In a pair, the witness may take the next lease when the master stops.
    votes = [(node.term, 1), (node.term + 1, 3)] if archive in OF_PAIRS else [(node.term, 2)]
    assert (record.vote.term, record.vote.node) in votes
    assert record.trusted


@on(WITH_VMS + OF_PAIRS)
def test_staged_change(node):
    staged, problem = StagedFile(node.conf, node.state).staged()
    assert problem == ""
    assert staged.identity == identity(node.conf.read_bytes())


@on(WITH_VMS + OF_PAIRS)
def test_history(node):
    history = History(node.state / "conf")
    assert node.facts("history") == [
        {"number": number, "time": time, **file._asdict(), "actor": actor, "text": digest(history.read(number))}
        for number, time, file, actor in history.entries()
    ]


@on(WITH_VMS + OF_PAIRS)
def test_events(node):
    database = EventDatabase(node.state / "events.db")
    database.open()
    try:
        rows = {row.id: as_json(row) for row in read_since(node.state / "events.db", 0, 10_000)}
    finally:
        database.close()
    told = node.facts("event")
    assert [{key: rows[event["id"]][key] for key in event} for event in told] == told


def loaded(node):
    storage = StorageThread(node.state, print)
    try:
        return storage.load()
    finally:
        storage.close()


@on(WITH_VMS)
async def test_inventory(node):
    inventory, remembered, *problems = loaded(node)
    assert problems == ["", ""]
    vms = list(inventory.vms.values())
    replicas = [{"name": vm.name, "node": vm.node, "uuid": vm.uuid, "xml": digest(vm.xml.encode())} for vm in vms]
    assert replicas == node.facts("replica")
    wishes = [(told["wanted"], told["priority"], told["memory_mib"]) for told in node.facts("vm")]
    assert [(vm.wanted.value, vm.priority, vm.memory_mib) for vm in vms] == wishes
    assert [list(json_rows.plain(move).values())[:6] for move in inventory.moves] == node.facts("move")
    notes = json.loads((node.state / "machines.json").read_text())
    assert (sorted(remembered.managed), sorted(remembered.paused)) == (notes["managed"], notes["paused"])


@on([folder / "node2.tar.gz" for folder in NEWER])
def test_addresses_and_maintenance(node):
    cluster = read_cluster(load_document(node.conf))
    addresses = master_config_of(read(node.conf), node.number).virtual_ips
    assert [(str(one.ip), one.prefix) for one in addresses] == [
        (one["ip"], one["prefix"]) for one in node.facts("address")
    ]
    [told] = node.facts("maintenance")
    marks = {one.name: one.maintenance for one in cluster.nodes if one.maintenance}
    assert marks == {told["name"]: f"{told['stage']} since={told['since']}"}


@on([folder / "node2.tar.gz" for folder in NEWER])
async def test_snapshots_nvram_and_tpm_state(node, archive):
    found = set()
    for vm in loaded(node).inventory.vms.values():
        definition = from_text(vm.xml)
        found |= {("snapshot", vm.name, one.name) for one in definition.records}
        found |= {("state", vm.name, digest(unpacked(data))) for one in definition.state for data in one.files.values()}
    told = [line.split() for line in lines_of(archive.with_name("libvirt.facts.gz"))]
    assert len(told) == 3
    assert found >= {(kind, vm, last) for kind, vm, *_, last in told}


@pytest.mark.thorough
@pytest.mark.parametrize("folder", NEWER, ids=lambda folder: folder.name)
def test_settings_report_and_logs(folder, tmp_path):
    told = lines_of(folder / "desk.facts.gz")
    assert {line.split()[0] for line in told} == {"config", "report", "log"}
    assert set(desk.facts(folder, tmp_path)) >= set(told)
