"""Forecasts for Pacemaker and Proxmox VE, from samples of what they report."""

import json

import pytest

from coroctl.analysis.forecast.values import Outcome, Question
from coroctl.errors import CoroctlError
from coroctl.model import ManagedNode, ManagedResource, Manager
from coroctl.sources.managers.forecast import ask_here, forecasts
from tests.forecast.test_ok_to_stop import YES, asked, cluster
from tests.sources.proxmox_reading import run_script


def managed(name, state, *resources, off=(), problems=()):
    nodes = tuple(ManagedNode(n, f"n{n}", "offline" if n in off else state) for n in (1, 2, 3))
    return cluster(3, off=off)._replace(manager=Manager(name, (), nodes, problems, resources))


def moves(forecast):
    return [(move.name, move.target or move.why.code) for move in forecast.moves]


IP = ManagedResource("ip", "primitive", "running", ("n1",))
APP = ManagedResource("app", "primitive", "running", ("n3",))
DB = ManagedResource("db", "promotable", "running", ("n1", "n2", "n3"), ("n1",))
BOX = ManagedResource("box", "bundle", "running", ("n1", "n2"), ("n1",))


@pytest.mark.parametrize(
    ("resource", "steps", "expected"),
    [
        (IP, ["Start ip ( n2 )"], [("ip", 2)]),
        (IP, ["Start   ip\t(n2)"], [("ip", 2)]),
        (IP, ["Fence (reboot) n1 'it has left'", "Move ip ( n1 -> n3 )"], [("ip", 3)]),
        (IP, [], [("ip", "not-placed")]),
        (IP, ["Start ip2 ( n2 )"], [("ip", "not-placed")]),
        (IP, ["Start ip ( n2 )  due to unrunnable fs start (blocked)"], [("ip", "not-placed")]),
        (IP, ["Start ip (n2 - blocked)"], [("ip", "not-placed")]),
        (IP._replace(state="unmanaged"), [], [("ip", "unmanaged")]),
        (IP._replace(kind="fence-device"), [], []),
        (APP, ["Restart app ( n3 )  due to required ip start"], [("app", 3)]),
        (APP, ["Stop app ( n3 )  due to node availability"], [("app", "not-placed")]),
        (DB, ["Promote db:0 ( Unpromoted -> Promoted n2 )"], []),
        (DB, ["Promote db:1 ( Slave -> Master n2 )"], []),
        (DB, [], [("db", "not-promoted")]),
        (DB._replace(promoted=("n2",)), ["Demote db:0 ( Promoted -> Unpromoted n2 )"], [("db", "not-promoted")]),
        (BOX, ["Stop box-podman-0 ( n1 )", "Promote redis:1 ( Unpromoted -> Promoted box-1 )"], []),
        (BOX, ["Stop box-podman-0 ( n1 )"], [("box", "not-promoted")]),
    ],
)
def test_pacemaker(resource, steps, expected):
    told = "Transition Summary:\n" + "".join(f"  * {step}\n" for step in steps)
    [forecast] = forecasts(managed("Pacemaker", "online", resource), [Question(lost=(1,))], lambda *_: told)
    assert (moves(forecast), forecast.unknowns) == (expected, ())


def test_pacemaker_is_told_how_the_nodes_go_and_whether_quorum_does():
    calls = []
    questions = [Question(lost=(1,)), Question(stopped=(1,), lost=(2,))]
    forecasts(managed("Pacemaker", "online"), questions, lambda _, events: calls.append(events) or "")
    assert calls == [("--node-fail=n1",), ("--shutdown=n1", "--node-fail=n2", "--quorum=false")]


def test_pacemaker_obstacles():
    snapshot, told = managed("Pacemaker", "online", IP), "Transition Summary:\n * Move ip ( n1 -> n2 )\n"
    assert asked(snapshot, 1, told=told) == YES
    assert asked(snapshot, 1, told='<nvpair id="a" name="shutdown-lock" value="true"/>' + told) == "no stay-down"
    assert asked(snapshot, 1, told=told + " * Teleport ip ( n3 )") == "unknown simulation-unread"
    assert asked(snapshot, 1, told="") == "unknown simulation-unread"
    assert (
        asked(managed("Pacemaker", "online", IP._replace(state="unmanaged")), 1, told="Transition Summary:")
        == "no stay-down"
    )
    assert asked(managed("Pacemaker", "online", IP._replace(state="moving")), 1, told=told) == "no transition"
    assert asked(managed("Pacemaker", "online", problems=(("no-dc", ""),)), 1) == "unknown manager-unknown"


@pytest.mark.parametrize("state", ["unclean", "pending"])
def test_no_node_may_stop_while_pacemaker_is_unsure_of_another(state):
    snapshot = managed("Pacemaker", "online")
    nodes = (*snapshot.manager.nodes[:2], ManagedNode(3, "n3", state))
    snapshot = snapshot._replace(manager=snapshot.manager._replace(nodes=nodes))
    assert asked(snapshot, 1, told="Transition Summary:") == "no recovery-in-progress"


GUESTS = (ManagedResource("vm:100", "vm", "running", ("n1",)), ManagedResource("vm:101", "vm", "running", ("n2",)))
PVE = managed("Proxmox VE", "active", *GUESTS)
PLACES = {"100": ("n1", "qemu"), "101": ("n2", "qemu"), "200": ("n1", "lxc")}
FILES = {
    "ha/resources.cfg": "vm: 100\n",
    "nodes/n1/qemu-server/100.conf": "memory: 512\ncipassword: secret\n",
    ".vmlist": json.dumps({"ids": {key: {"node": node, "type": kind} for key, (node, kind) in PLACES.items()}}),
    ".rrd": "pve2.3-vm/100:9:a:running:0:1\npve2.3-vm/101:9:b:running:0:1\npve-vm-9.0/200:0:c:stopped:0:1\n",
    "datacenter.cfg": "http_proxy: http://a:secret@proxy\nha: shutdown_policy=migrate\n",
}


def pve(root, changed, question, snapshot=PVE):
    """Return the forecast from these files, which must be the same on the node and through node.sh."""
    (root / "etc/pve/ha").mkdir(parents=True)
    (root / "etc/pve/nodes/n1/qemu-server").mkdir(parents=True)
    for name, text in (FILES | changed).items():
        (root / "etc/pve" / name).write_text(text)
    listing = run_script(root, "guests").decode()
    here = forecasts(snapshot, [question], lambda verb, events: ask_here(verb, events, root))
    assert "secret" not in listing
    assert here == forecasts(snapshot, [question], lambda *_: listing)
    return here[0]


GROUPED = {"ha/resources.cfg": "vm: 100\n\tgroup g\n"}
PINNED = "node-affinity: r\n\tresources vm:100\n\tnodes n1\n\tstrict 1\n"
AVOIDED = "node-affinity: a\n\tresources vm:100\n\taffinity negative\n\tnodes {}\n\tstrict {}\n"
APART = "resource-affinity: s\n\tresources vm:100,vm:101\n\taffinity negative\n"
UPGRADED = "pve-vm-9.0/200:5:c:running:0:1010:2\npve2.3-vm/200:0:c:stopped:0:1000:2\n"


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({}, [("vm:100", 3)]),
        ({"datacenter.cfg": ""}, [("vm:100", "policy-freezes")]),
        ({"datacenter.cfg": "#ha: shutdown_policy=migrate\n"}, [("vm:100", "policy-freezes")]),
        ({".rrd": UPGRADED}, [("ct:200", "no-ha"), ("vm:100", 3)]),
        ({".rrd": "pve2.3-vm/200:5:c:running:0:1\n"}, [("ct:200", "no-ha"), ("vm:100", 3)]),
        (GROUPED | {"ha/groups.cfg": "group: g\n\tnodes n1:3,n2:2,n3\n"}, [("vm:100", 2)]),
        (GROUPED | {"ha/groups.cfg": "group: g\n\tnodes n1\n"}, [("vm:100", 3)]),
        (GROUPED | {"ha/groups.cfg": "group: g\n\tnodes n1\n\trestricted 1\n"}, [("vm:100", "no-allowed-node")]),
        ({"ha/rules.cfg": PINNED}, [("vm:100", "no-allowed-node")]),
        ({"ha/rules.cfg": PINNED + "\tdisable 1\n"}, [("vm:100", 3)]),
        ({"ha/rules.cfg": AVOIDED.format("n3", 0)}, [("vm:100", 2)]),
        ({"ha/rules.cfg": AVOIDED.format("n2,n3", 0)}, [("vm:100", 3)]),
        ({"ha/rules.cfg": AVOIDED.format("n2,n3", 1)}, [("vm:100", "no-allowed-node")]),
        ({"ha/rules.cfg": PINNED.replace("n1", "n1,n2") + "\n" + APART}, [("vm:100", "no-allowed-node")]),
    ],
)
def test_proxmox(tmp_path, changed, expected):
    assert moves(pve(tmp_path, changed, Question(stopped=(1,)))) == expected


def test_the_watchdog_resets_the_last_node_of_proxmox(tmp_path):
    forecast = pve(tmp_path, {}, Question(lost=(1, 3)))
    assert forecast.outcome is Outcome.DOWN
    assert ("watchdog-reset", {"nodes": [2]}) in forecast.effects
    assert moves(forecast) == [("vm:100", "quorum-goes"), ("vm:101", "quorum-goes")]


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({}, YES),
        ({".rrd": FILES[".rrd"] + "pve-vm-9.0/101:9:b:running:0:200\n"}, "unknown guests-unknown"),
        ({".vmlist": FILES[".vmlist"].replace("n2", "other")}, "unknown guests-unknown"),
        ({"ha/rules.cfg": PINNED + "\taffinity sideways\n"}, "unknown rule-unknown"),
        ({"ha/rules.cfg": PINNED.replace("vm:100", "vm:999") + "\taffinity sideways\n"}, YES),
        ({".rrd": ""}, "unknown guests-unknown"),
        ({".vmlist": ""}, "unknown manager-unknown"),
    ],
)
def test_what_is_not_known_of_proxmox(tmp_path, changed, expected):
    assert asked(PVE, forecast=pve(tmp_path, changed, Question(stopped=(1,)))) == expected


def test_guests_that_stay_together_avoid_a_third_one_together(tmp_path):
    snapshot = managed("Proxmox VE", "active", *GUESTS, GUESTS[0]._replace(name="vm:102"))
    rules = APART + "\nresource-affinity: t\n\tresources vm:100,vm:102\n\taffinity positive\n"
    forecast = pve(tmp_path, {"ha/rules.cfg": rules}, Question(stopped=(1,)), snapshot)
    assert moves(forecast) == [("vm:100", 3), ("vm:102", 3)]


def test_a_guest_that_maintenance_mode_has_not_moved_is_an_obstacle(tmp_path):
    nodes = (ManagedNode(1, "n1", "maintenance"), *PVE.manager.nodes[1:])
    snapshot = PVE._replace(manager=PVE.manager._replace(nodes=nodes))
    assert moves(pve(tmp_path, {}, Question(stopped=(1,)), snapshot)) == [("vm:100", "not-moved-yet")]


DAEMONS = {"mon": {"n1": ["n1"], "n2": ["n2"]}, "osd": {"n1.example.org": [0, 3], "n2": [1]}, "mgr": {"n1": ["n1"]}}


@pytest.mark.parametrize(
    ("daemons", "errors", "expected"),
    [
        (DAEMONS, {}, YES),
        (DAEMONS, {"osd ok-to-stop 0 3": "Error EBUSY: some data would be offline"}, "no ceph-objects"),
        (DAEMONS, {"mon ok-to-stop n1": "ceph: Error EBUSY: too few monitors"}, "no ceph-objects"),
        (DAEMONS, {"osd ok-to-stop 0 3": "Error EAGAIN: cannot tell"}, "unknown ceph"),
        (DAEMONS, {"node ls": "ceph is not installed"}, "unknown ceph"),
        (DAEMONS | {"osd": {"storage1": [0]}}, {}, "unknown ceph"),
        ({}, {}, "unknown ceph"),
        ([], {}, "unknown ceph"),
    ],
)
def test_ceph_is_asked(daemons, errors, expected):
    def ask(verb, words):
        if verb == "guests":
            texts = FILES | {"ceph.conf": "[global]", "100": "memory: 512"}
            return "\n".join(f"{name}:{line}" for name, text in texts.items() for line in text.splitlines())
        if error := errors.get(" ".join(words)):
            raise CoroctlError(error)
        return json.dumps(daemons)

    assert asked(PVE, forecast=forecasts(PVE, [Question(stopped=(1,))], ask)[0]) == expected
