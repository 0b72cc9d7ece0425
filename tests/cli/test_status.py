"""The text of ``status`` and ``links``: the verdict first, every gap with its reason, nothing raw from outside."""

from __future__ import annotations

import time

import pytest

from coroctl.analysis.service_errors import ServiceError
from coroctl.analysis.standing import last_served
from coroctl.cli.commands import links, status
from coroctl.cli.main import main
from coroctl.model import (
    Availability,
    Configuration,
    Lease,
    Link,
    Mastership,
    MissingData,
    Node,
    NodeId,
    NodeStatus,
    Qdevice,
    Quorum,
    Role,
    Snapshot,
    Source,
    Token,
    Transition,
    Trouble,
)
from coroctl.sources.config.snapshot import from_file, with_configuration
from coroctl.words import moment, to_the_second

UP = Link(0, "10.0.0.1", "10.0.0.2", True, True, 1446, 120, 1, 0)
DOWN = Link(1, "10.1.0.1", "10.1.0.2", True, False, 1446, 1500, 2, 2)
ONE = Node(NodeId(1), "n1", "10.0.0.1", NodeStatus.JOINED, prio=100, votes=1, addresses=("10.0.0.1",), config_version=7)
TWO = ONE._replace(nodeid=NodeId(2), name="n2", links=(UP, DOWN))
WELL = Snapshot(
    Source.COROSYNC,
    Availability.ANSWERED,
    "VMmanager",
    (ONE, TWO),
    True,
    local=NodeId(1),
    transport="knet",
    quorum=Quorum(2, 2, 2, 2, ("Quorate", "2Node"), "1.a", "corosync_votequorum"),
    configuration=Configuration("/etc/corosync/corosync.conf", 7, 7, "ab" * 32),
)


def line(snapshot: Snapshot, begin: str) -> str:
    [found] = [text.strip() for text in status.lines(snapshot) if text.strip().startswith(begin)]
    return found


def node_table(snapshot: Snapshot) -> list[str]:
    return "\n".join(status.lines(snapshot)).split("\n\n")[1].splitlines()


def test_the_verdict_comes_first() -> None:
    reserve = "the failure of one node can stop the service"
    assert status.lines(WELL)[0].startswith("VMmanager: AT RISK, 2 of 2 votes present, but link 1 ")
    mended = WELL._replace(nodes=tuple(node._replace(links=node.links[:1]) for node in WELL.nodes))
    assert status.lines(mended)[0] == f"VMmanager: AT RISK, 2 of 2 votes present, but {reserve}"
    assert status.lines(mended)[1].startswith("  next      use three nodes")
    assert (
        status.lines(WELL._replace(quorate=False))[0]
        == "VMmanager: NO QUORUM, n1 has no quorum: 2 of 2 votes present, 2 needed"
    )
    down = WELL._replace(availability=Availability.DOWN, quorate=None, reason="corosync is not running")
    assert status.lines(down)[0] == "VMmanager: UNKNOWN, corosync is not running"


def test_what_it_rests_on() -> None:
    assert line(WELL, "seen from") == "seen from n1 (1), source corosync"
    assert line(WELL, "votes") == "votes     2 of 2 expected, quorum 2, no node can fail safely, flags Quorate 2Node"
    assert line(WELL, "ring") == "ring      1.a"
    assert line(WELL, "config") == "config    version 7, sha256 abababababab (/etc/corosync/corosync.conf)"


def test_a_file_that_is_not_loaded_cannot_be_overlooked() -> None:
    ahead = WELL._replace(configuration=Configuration("/f", 7, 8, "cd" * 32))
    assert "LOADED IS VERSION 7" in line(ahead, "config")


def test_a_qdevice_is_described() -> None:
    """What corosync-quorumtool abbreviates as NR, NA,NV or A,NV; only root is told when the last poll was."""
    device = Qdevice("net", 1, alive=True, casts_vote=False, server="10.0.0.9:5403")
    silent = device._replace(alive=False, server="")
    noon = time.mktime((2026, 12, 21, 12, 0, 5, 0, 0, -1))
    polled = device._replace(casts_vote=True, server_state="Connected", last_poll=noon)
    for shown, words in (
        (silent._replace(registered=False), "not registered, not alive, casts 0 of 1 votes"),
        (silent, "registered, not alive, casts 0 of 1 votes"),
        (
            device,
            "registered, alive, casts 0 of 1 votes, server 10.0.0.9:5403, last poll unknown (only root can read it)",
        ),
        (polled, "registered, alive, casts 1 of 1 votes, server 10.0.0.9:5403 connected, last poll 12:00:05"),
        (polled._replace(last_poll=None), "registered, alive, casts 1 of 1 votes, server 10.0.0.9:5403 connected"),
    ):
        assert line(WELL._replace(qdevice=shown), "qdevice") == f"qdevice   net: {words}"


def test_how_the_token_does() -> None:
    mastership = WELL._replace(token=Token(3650, 47, 1, None))
    words = "rotation 47 ms, timeout 3650 ms, losses 1, retransmits ?"
    assert line(mastership, "token") == f"token     {words}"
    assert links.lines(mastership)[-1] == links.lines(mastership._replace(nodes=()))[-1] == f"token: {words}"


def test_nodes_in_columns() -> None:
    header, one, two = (text.split() for text in node_table(WELL))
    assert header == [
        "ID",
        "NAME",
        "ADDRESS",
        "STATE",
        "ROLE",
        "SERVICE",
        "PRIO",
        "VOTES",
        "LINKS",
        "CONFIG",
        "RELEASE",
    ]
    assert one == ["1", "n1", "10.0.0.1", "online", "-", "unknown", "100", "1", "1/2", "7", "unknown"]
    assert two == ["2", "n2", "10.0.0.1", "online", "-", "unknown", "100", "1", "1/2", "7", "unknown"]


def test_every_gap_has_its_reason() -> None:
    gap = MissingData("roles", "no corolistener runs on this node")
    assert status.lines(WELL._replace(gaps=(gap,)))[-1] == "unknown: roles: no corolistener runs on this node"


@pytest.mark.parametrize("text", ["\x1b[31mred", "a\u202eb", "tab\tand\nline"])
def test_nothing_from_outside_reaches_the_terminal_raw(text: str) -> None:
    evil = WELL._replace(cluster_name=text, nodes=(ONE._replace(name=text),), gaps=(MissingData("votes", text),))
    printed = "\n".join([*status.lines(evil), *links.lines(evil)])
    assert not any(letter in printed for letter in "\x1b\u202e\t")


def test_links_one_a_line() -> None:
    header, up, down = (text.split() for text in links.lines(WELL))
    assert header == ["ID", "NAME", "LINK", "FROM", "TO", "STATE", "LATENCY", "MTU", "UPS", "DOWNS"]
    assert up == ["2", "n2", "0", "10.0.0.1", "10.0.0.2", "connected", "120", "us", "1446", "1", "0"]
    assert down == ["2", "n2", "1", "10.1.0.1", "10.1.0.2", "DOWN", "-", "1446", "2", "1"]


def test_no_links_for_a_reason() -> None:
    bare = WELL._replace(
        nodes=(ONE,), gaps=(MissingData("links", "transport udpu does not tell the state of its links"),)
    )
    assert links.lines(bare) == ["no links: transport udpu does not tell the state of its links"]
    assert links.lines(WELL._replace(nodes=(ONE,))) == ["no links: this node has no peers"]


LEASE = Lease(NodeId(2), 7, 2000, 300, 1700)
TOLD = Mastership(
    NodeId(2),
    1_700_000_000.0,
    LEASE,
    "10.0.0.100/32",
    "vmbr0",
    "vmmgr.service",
    "nftables",
    (),
    (),
    "",
    (Transition(1_700_000_000.0, 7, "step", "add address", 16_400),),
    0,
    0,
    (),
)
RULED = WELL._replace(
    mastership=TOLD,
    nodes=(ONE._replace(role=Role.SLAVE, reason="node 2 holds the lease"), TWO._replace(role=Role.MASTER)),
)


def test_who_is_master_and_what_it_rests_on() -> None:
    day = moment(1_700_000_000.0)
    assert line(RULED, "master") == f"master    n2 (2) since {day}, 10.0.0.100/32 on vmbr0"
    assert line(RULED, "lease") == "lease     term 7, held by n2 (2), at most 1.7 of 2 s left"
    assert line(RULED, "dead-man") == "dead-man  nftables"
    own = RULED._replace(mastership=TOLD._replace(lease=LEASE._replace(holder=NodeId(1))))
    assert line(own, "lease") == "lease     term 7, held by n1 (1), 1.7 of 2 s left"


def test_why_each_node_is_not_master() -> None:
    header, one, two = node_table(RULED)
    assert header.endswith("  WHY NOT MASTER")
    assert one.endswith("  node 2 holds the lease")
    assert two.endswith("  -")


def test_what_is_wrong_is_in_capitals() -> None:
    warnings, alarms = (Trouble("no guard"),), (Trouble("state lost"), Trouble("other"))
    wrong = TOLD._replace(master=None, lease=None, dead_man="lifetime", warnings=warnings, alarms=alarms)
    shown = RULED._replace(mastership=wrong._replace(stalls=2, longest_stall_ms=340, dropped=(("replayed", 3),)))
    assert line(shown, "master") == "master    none reachable (10.0.0.100/32 on vmbr0)"
    assert line(shown, "lease") == "lease     no holder"
    assert "NOT SAFE against a frozen process" in line(shown, "dead-man")
    assert line(shown, "delays") == "delays    corolistener was delayed 2 times, by up to 340 ms"
    assert "replayed" not in "".join(status.lines(shown))
    assert "  CRITICAL  n1: state lost [corolistener]" in status.lines(shown)


def test_a_node_whose_file_differs_is_marked() -> None:
    differs = RULED._replace(nodes=(ONE._replace(current=False), TWO))
    assert node_table(differs)[1].split()[10:12] == ["7", "!"]


@pytest.mark.parametrize("text", ["\x1b[31mred", "a\u202eb", "tab\tand\nline"])
def test_nothing_that_the_daemon_tells_reaches_the_terminal_raw(text: str) -> None:
    mastership = TOLD._replace(
        address=text,
        device=text,
        service=text,
        dead_man=text,
        warnings=(Trouble(text),),
        alarms=(Trouble(text, text),),
        change=text,
        transitions=(Transition(0, 1, text, text, 1),),
        dropped=((text, 1),),
    )
    printed = "\n".join(
        status.lines(RULED._replace(mastership=mastership, nodes=(ONE._replace(reason=text, release=text),)))
    )
    assert not any(letter in printed for letter in "\x1b\u202e\t")


@pytest.mark.parametrize(("has_served", "words"), [(False, "never"), (None, "unknown")])
def test_never_served_is_said_only_where_it_is_known(has_served, words):
    assert last_served(Node(NodeId(2), "n2", "", NodeStatus.LEFT, has_served=has_served)) == words


def test_plain_status_has_the_service_above_the_nodes_and_no_internals() -> None:
    snapshot = RULED._replace(token=Token(3650, 47, 1, None))
    first, nodes, rest = "\n".join(status.lines(snapshot, verbose=False)).split("\n\n")
    assert "  service   vmmgr.service is running on n2\n" in first
    assert [row.split()[4] for row in nodes.splitlines()] == ["ROLE", "slave", "master"]
    assert not {"token", "ring", "config", "lease", "dead-man"} & {row.split()[0] for row in rest.splitlines()}


def test_a_failed_service_is_followed_by_its_own_error() -> None:
    failed = RULED._replace(nodes=(RULED.nodes[0], RULED.nodes[1]._replace(alarms=(Trouble("", code="SERVICE"),))))
    printed = status.lines(failed, errors=(ServiceError(NodeId(2), 0, "vmmgr.service", "unknown option"),))
    assert printed[2] == "  service   vmmgr.service has failed on n2"
    assert printed[3] == f'  error     on n2 at {to_the_second(0, now=10**9)}: "unknown option"'


EXAMPLE = "totem {\ncluster_name: debian\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n"


@pytest.mark.parametrize(
    ("content", "is_outside"),
    [(None, True), (EXAMPLE, True), (EXAMPLE.replace("debian", "shop"), False), ("totem {", False)],
)
def test_a_host_without_a_cluster_is_not_told_to_start_corosync(tmp_path, monkeypatch, capsys, content, is_outside):
    conf = tmp_path / "corosync.conf"
    if content is not None:
        conf.write_text(content)
    snapshot = with_configuration(from_file(str(conf), Availability.DOWN, "corosync is not running"), str(conf))
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_: snapshot)
    assert main(["status"]) == 3
    printed = "".join(capsys.readouterr())
    assert ("--host" in printed, "corosync" not in printed) == (is_outside, is_outside)
