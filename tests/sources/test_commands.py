"""Reading the tools' text: as corosync 2.4, 3.0 and 3.1 print it, and an original corolistener."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.analysis.alarms import Kind, alarms
from coroctl.model import Availability, NodeStatus, Role, Source, Token
from coroctl.sources.corolistener import roles as corolistener
from coroctl.sources.corolistener.roles import read_roles
from coroctl.sources.corosync import tools
from coroctl.sources.corosync.tools import _token, read_cmap, read_status
from coroctl.sources.run_command import ProgramFailed
from tests.alarms.build import NOW, WELL, found

if TYPE_CHECKING:
    from collections.abc import Sequence

RELEASES = {path.stem: path.read_text() for path in Path(__file__).parents[1].glob("data/corosync_tools/*.txt")}

CMAP_2 = """\
nodelist.node.0.nodeid (u32) = 7
nodelist.node.0.ring0_addr (str) = 10.0.0.7
runtime.totem.pg.mrp.srp.members.7.config_version (u64) = 3
runtime.totem.pg.mrp.srp.members.7.ip (str) = r(0) ip(10.0.0.7)\x20
runtime.totem.pg.mrp.srp.members.7.status (str) = joined
runtime.config.totem.token (u32) = 1000
runtime.totem.pg.mrp.srp.mtt_rx_token (u32) = 190
runtime.totem.pg.mrp.srp.operational_token_lost (u64) = 2
runtime.totem.pg.mrp.srp.mcast_retx (u64) = 3
totem.cluster_name (str) = a = b (c)
uidgid.config.uid.0 (bin) = [binary value]
"""

STATUS = """\
Quorum information
------------------
Date:             Sun Nov 22 11:34:11 2026
Quorum provider:  corosync_votequorum
Ring ID:          1.9
Quorate:          No

Votequorum information
----------------------
Expected votes:   3
Total votes:      1
Quorum:           2 Activity blocked
Flags:

Membership information
----------------------
    Nodeid      Votes Name
         1          1 Node: odd (local)
"""

ORIGINAL = """\
 VMmanager-cloud node list
         Id               Ip    Status  Master/Slave  Priority
          7    joined             M       100
          9         10.0.0.9    joined             S        40
         13    left             -        10
"""


def test_keys_have_their_types() -> None:
    keys = read_cmap(CMAP_2)
    assert keys["nodelist.node.0.nodeid"] == 7
    assert keys["totem.cluster_name"] == "a = b (c)"
    assert "uidgid.config.uid.0" not in keys


class VmAdapters:
    """Answer as the tools of a release did."""

    def __init__(self, transcript: str) -> None:
        self.said = re.findall(r"^\$ (.+)\n((?:.*\n)*?)\(exit code (\d+)\)$", transcript, re.MULTILINE)

    def output(self, argv: Sequence[str], _timeout_s: float, *, good_codes: tuple[int, ...] = (0,)) -> str:
        asked = " ".join(argv)
        if tuple(argv[1:]) == tools.PREFIXES:  # All keys were recorded.
            lines = self.output(argv[:1], _timeout_s).splitlines(keepends=True)
            return "".join(line for line in lines if line.startswith(tools.PREFIXES))
        # Of the statistics only the links' part was recorded.
        answers = ((text, int(code)) for words, text, code in self.said if words in (asked, f"{asked} stats.knet.node"))
        text, code = next(answers, ("", 1))
        if code not in good_codes:
            raise ProgramFailed(f"{argv[0]}: exit code {code}")
        return str(text)


@pytest.mark.parametrize("release", ["2.4.5", "3.0.3", "3.1.7"])
def test_the_tools_of_each_release_are_understood(release: str, monkeypatch: pytest.MonkeyPatch) -> None:
    adapters = VmAdapters(RELEASES[release])
    monkeypatch.setattr(tools, "output", adapters.output)
    snapshot = tools.ask(5)
    assert (snapshot.source, snapshot.availability) == (Source.COMMANDS, Availability.ANSWERED)
    assert (snapshot.cluster_name, snapshot.local, snapshot.quorate) == ("old", 1, True)
    assert [(node.name, node.status, node.votes, node.addresses) for node in snapshot.nodes] == [
        ("n1", NodeStatus.JOINED, 3, ("10.9.0.1", "10.9.1.1")),
        ("n2", NodeStatus.ABSENT, 1, ("10.9.0.2", "10.9.1.2")),
    ]
    assert snapshot.quorum
    assert snapshot.quorum[:5] == (3, 3, 4, 4, ("Quorate",))
    assert re.fullmatch(r"1\.[0-9a-f]+", snapshot.quorum.ring_id)
    assert snapshot.gaps == ()
    adapters.said.reverse()
    later = tools.ask(5)
    assert (later.quorate, later.quorum and later.quorum.present) == (False, 1)


def test_a_faulty_ring_of_corosync_2_is_a_broken_link(monkeypatch: pytest.MonkeyPatch) -> None:
    joined = "runtime.totem.pg.mrp.srp.members.2.status (str) = joined\n"
    adapters = VmAdapters(RELEASES["2.4.5"].replace("runtime.votequorum", f"{joined}runtime.votequorum", 1))
    monkeypatch.setattr(tools, "output", adapters.output)
    assert not found(tools.ask(5), Kind.LINK)
    [later] = [text for words, text, _ in adapters.said if words == "corosync-cmapctl runtime.totem.pg.mrp.rrp"]
    assert "rrp.1.faulty (u8) = 1" in later
    adapters.said = [(words, text + later, code) for words, text, code in adapters.said]
    assert [alarm.text for alarm in found(tools.ask(5), Kind.LINK)] == ["link 1 between n1 and n2 is down"]


def test_corosync_2_uses_udp_if_nothing_else_is_configured(monkeypatch: pytest.MonkeyPatch) -> None:
    plain = re.sub(r"^(totem.transport|runtime.totem.pg.mrp.rrp.1).*\n", "", RELEASES["2.4.5"], flags=re.MULTILINE)
    monkeypatch.setattr(tools, "output", VmAdapters(plain).output)
    snapshot = tools.ask(5)
    assert snapshot.transport == "udp"
    assert [gap.reason for gap in snapshot.gaps] == ["transport udp does not report the state of its links"]


def test_the_token_of_either_corosync() -> None:
    assert _token(read_cmap(CMAP_2), {}) == Token(1000, 190, 2, 3)
    assert _token({}, {"stats.srp.mtt_rx_token": 47}) == Token(None, 47, None, None)


def test_status_ends_before_the_members() -> None:
    said = read_status(STATUS)
    assert said["Quorum"] == "2 Activity blocked"
    assert said["Flags"] == ""
    assert said["Date"] == "Sun Nov 22 11:34:11 2026"
    assert "1          1 Node" not in said


def test_roles_of_an_original_corolistener() -> None:
    assert read_roles(ORIGINAL) == {7: Role.MASTER, 9: Role.SLAVE}


def test_roles_of_nonsense() -> None:
    assert read_roles("corolistener: cannot connect\n\n M\n") == {}


def test_an_original_corolistener_that_lists_nobody(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = tmp_path / "corolistener"
    program.write_text("#!/bin/sh\necho ' VMmanager-cloud node list'\n")
    program.chmod(0o755)
    monkeypatch.setattr(corolistener, "ORIGINAL", str(program))
    nodes = tuple(node._replace(role=None) for node in WELL.nodes)
    received = alarms(corolistener.with_original_roles(WELL._replace(mastership=None, nodes=nodes)), NOW)
    assert [alarm.text for alarm in received] == ["corolistener -l lists no master and no slave"]
