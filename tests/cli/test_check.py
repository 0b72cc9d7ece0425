"""``coroctl check``: one line that a monitoring system can read, whatever the cluster says of itself."""

from __future__ import annotations

import argparse
import json
import re
import time

import pytest

from coroctl.analysis.alarms import all_alarms
from coroctl.cli.commands import check
from coroctl.cli.commands.status import as_json
from coroctl.cli.main import main
from coroctl.model import Availability, NodeId, NodeStatus, Pause, Snapshot, Token
from coroctl.sources.corosync.recent import with_recent
from tests.alarms.build import NOW, THREE, TWO, WELL, changed, link

PERFDATA = re.compile(r"[a-z_]+=\d+(us|ms|c)?(;[\d:]*){0,4}")


def checked(snapshot: Snapshot) -> tuple[int, str]:
    found = list(all_alarms(snapshot, NOW))
    code = check.code_of(found)
    return code, check.line(snapshot, found, code)


def test_well() -> None:
    code, line = checked(WELL)
    assert code == check.OK
    text, _, numbers = line.partition(" | ")
    assert text == "COROCTL OK - VMmanager: SERVING, n1 serves 10.0.0.100"
    assert numbers.split()[:3] == ["nodes_joined=3;;;0;3", "votes=3;;2:;0;3", "can_lose=1;1:;;0"]
    assert "link_latency_max=300us" in numbers
    assert "lease_age=150ms;1000;2000;0" in numbers
    assert numbers.endswith("alarms=0;0;;0")


def test_the_token_in_numbers() -> None:
    _, line = checked(WELL._replace(token=Token(3650, 47, 2, None)))
    assert " token_rotation=47ms;1825;3650;0 token_losses=2c lease_age=" in line


def test_the_worst_counts() -> None:
    left = changed(THREE, status=NodeStatus.LEFT, links=(), heard_ms=None)
    assert checked(left)[0] == check.WARNING
    assert checked(left._replace(quorate=False))[0] == check.CRITICAL
    served = "AT RISK, n1 serves 10.0.0.100, but n1 has no quorum: 3 of 3 votes present, 2 needed; offline: n3"
    assert checked(left._replace(quorate=False))[1].startswith(f"COROCTL CRITICAL - VMmanager: {served} | ")


@pytest.mark.parametrize(
    ("availability", "code"),
    [
        (Availability.DOWN, check.CRITICAL),
        (Availability.SILENT, check.CRITICAL),
        (Availability.DENIED, check.UNKNOWN),
        (Availability.UNUSABLE, check.UNKNOWN),
    ],
)
def test_what_cannot_be_asked(availability: Availability, code: int) -> None:
    nodes = tuple(node._replace(role=None) for node in WELL.nodes)
    blind = WELL._replace(availability=availability, reason="why", quorate=None, mastership=None, nodes=nodes)
    assert checked(blind)[0] == code
    assert checked(blind)[1].startswith(f"COROCTL {check._WORDS[code]} - VMmanager: why | ")


def test_numbers_are_perfdata_in_every_state() -> None:
    down = changed(TWO, links=(link(0, TWO)._replace(connected=False, latency_us=None, downs=None),))
    bare = WELL._replace(quorum=None, mastership=None, nodes=())
    for snapshot in (WELL, down, bare, WELL._replace(quorate=False), WELL._replace(pauses=(Pause(NOW, 5),))):
        numbers = checked(snapshot)[1].split(" | ")[1]
        assert all(PERFDATA.fullmatch(word) for word in numbers.split()), numbers


def test_no_name_breaks_the_line() -> None:
    _, line = checked(changed(THREE, name="\x1b[2J|\n", status=NodeStatus.LEFT)._replace(cluster_name="a|b\n"))
    assert line.isprintable()
    assert line.count("|") == 1


def test_what_to_do_is_told_if_asked_for() -> None:
    left = changed(THREE, status=NodeStatus.LEFT, heard_ms=None, links=())
    margin, node = check.details(all_alarms(left, NOW))
    assert node == "warning [node] n3 is offline"
    assert margin.startswith("warning [margin] n3 is offline; one more failure stops the service. To do: check power")


@pytest.mark.parametrize(
    ("options", "codes"),
    [("", ["margin", "node"]), ("--ignore margin", ["node"]), ("--ignore node", ["margin"])],
)
def test_programs_get_every_alarm_and_only_the_first_line_is_folded(monkeypatch, capsys, options, codes):
    left = changed(THREE, status=NodeStatus.LEFT, heard_ms=None, links=())
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: left)
    assert main(["check", "-v", *options.split()]) == check.WARNING
    first, *rest = capsys.readouterr().out.splitlines()
    assert [line.split()[1] for line in rest] == [f"[{code}]" for code in codes]
    assert first.endswith(f" alarms={len(codes)};0;;0")
    assert first.count("n3 is offline") == 1


def test_a_known_state_can_be_ignored(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    left = changed(THREE, status=NodeStatus.LEFT)
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: left)
    parser = argparse.ArgumentParser()
    check.configure(parser)
    assert check.run(parser.parse_args([])) == check.WARNING
    assert check.run(parser.parse_args(["--ignore", "node"])) == check.WARNING
    capsys.readouterr()
    assert check.run(parser.parse_args(["--ignore", "node", "--ignore", "margin", "-v"])) == check.OK
    ignored = capsys.readouterr().out
    assert ignored.startswith("COROCTL OK - VMmanager: SERVING, n1 serves 10.0.0.100 | ")
    assert "To do" not in ignored
    assert check.run(parser.parse_args(["--ignore", "failover.two-voters"])) == check.WARNING
    with pytest.raises(SystemExit):
        parser.parse_args(["--ignore", "nodes"])
    assert "'nodes' is not a kind of alarm: blind, " in capsys.readouterr().err


def test_a_spare_node_may_be_off(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    four = (*WELL.nodes, WELL.nodes[1]._replace(nodeid=NodeId(4)))
    plain = WELL._replace(mastership=None, nodes=tuple(node._replace(hears=None) for node in four))
    off = changed(THREE, plain, status=NodeStatus.LEFT, votes=0, links=(), heard_ms=None)
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: off)
    assert main(["check"]) == check.WARNING
    assert "n3 is offline" in capsys.readouterr().out
    assert main(["check", "--expect-off", "n3"]) == main(["check", "--expect-off", "3"]) == check.OK
    assert main(["check", "--expect-off", "n9"]) == check.UNKNOWN
    assert "the cluster has no such node" in capsys.readouterr().out
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: off._replace(quorate=False))
    assert main(["check", "--expect-off", "n9"]) == check.CRITICAL


def test_a_link_that_flaps_between_two_checks(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for downs, code in ((7, check.OK), (12, check.WARNING), (0, check.OK)):
        flapping = changed(TWO, links=(link(0, TWO)._replace(downs=downs),))
        monkeypatch.setattr(
            "coroctl.sources.query.everything", lambda seen=flapping, **_options: with_recent(seen, time.time())
        )
        assert main(["check"]) == code
    assert "link 0 to n2 is flapping: it failed 5 times in 10 minutes" in capsys.readouterr().out


def test_an_error_is_unknown(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    def fail(**_options: object) -> Snapshot:
        raise OSError("no\nmemory")

    monkeypatch.setattr("coroctl.sources.query.everything", fail)
    assert main(["check"]) == check.UNKNOWN
    assert capsys.readouterr().out == "COROCTL UNKNOWN - no\\nmemory\n"


def test_an_error_while_it_is_judged_is_unknown_too(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: None)
    assert main(["check"]) == check.UNKNOWN
    assert capsys.readouterr().out.startswith("COROCTL UNKNOWN - ")


def test_status_has_the_same_alarms_as_json() -> None:
    answer = json.loads(json.dumps(as_json(changed(THREE, status=NodeStatus.LEFT, links=(), heard_ms=None))))
    assert answer["alarms"][1]["kind"] == "node"
    assert answer["alarms"][1]["node"] == THREE
    assert answer["alarms"][1]["severity"] == "warning"
    assert answer["verdict"] == {
        "state": "AT RISK",
        "reason": "n1 serves 10.0.0.100, but n3 is offline; one more failure stops the service",
        "since": NOW - 60,
        "work": None,
        "next": {
            "text": "check power and network of n3, then systemctl status corosync on it",
            "opens": "links",
            "node": None,
        },
    }
