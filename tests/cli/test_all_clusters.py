"""The clusters of config.toml, and the commands that take --all or --cluster."""

from __future__ import annotations

import json
import re

import pytest

from coroctl.cli import all_clusters, user_config
from coroctl.cli.main import main
from coroctl.cli.user_config import Cluster
from coroctl.model import Cause, Trouble, Work
from coroctl.sources.remote.answer import Answer
from coroctl.sources.remote.feed import RemoteFeed
from coroctl.sources.remote.views import combined
from tests.alarms.build import THREE, TWO, WELL, changed
from tests.alarms.test_work import GAP, SWITCHOVER, during
from tests.tui.walls import AT_RISK, DOWN

HOSTS = {
    "well": WELL,
    "risky": AT_RISK,
    "down": DOWN,
    "refuses": combined([Answer("refuses", None, problem=Cause("login-refused"))]),
}
GOOD = '[cluster.good]\nhosts = ["well"]\n'


@pytest.fixture
def write(tmp_path, monkeypatch):
    """Write config.toml, and return its settings. The hosts in `HOSTS` answer without ssh."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setattr(RemoteFeed, "connect", lambda _feed: None)
    monkeypatch.setattr(RemoteFeed, "conclusion", lambda feed, _timeout_s=0: HOSTS[feed.answers()[0].host])
    (tmp_path / "coroctl").mkdir()

    def written(text):
        user_config.path().write_text(text)
        return user_config.load(user_config.path())

    return written


def listing(*hosts):
    return "".join(f'[cluster.{host}]\nhosts = ["{host}"]\n' for host in hosts)


def test_clusters_have_settings_of_their_own(write):
    liked = write(
        'name = "HERE"\n[cluster.eu]\nhosts = ["a", "root@b"]\ncolor = "red"\nread-only = true\ntheme = "light"\n'
        '[[cluster2]]\nname = "us"\nHost = "c, d"\nbell = true\n[keys]\nhistory = "H"\n'
    )
    assert liked.clusters == (Cluster("eu", ("a", "root@b"), "red", True), Cluster("us", ("c", "d")))
    assert liked[:7] == ("HERE", "", False, True, "light", {"history": "H"}, ())


@pytest.mark.parametrize("header", ["[cluster]", "[[cluster]]", "[cluster.production]", "[clusters]"])
@pytest.mark.parametrize("more", ["", '[other]\nhosts = ["well"]\n'])
def test_a_table_without_hosts_still_holds_the_settings_of_the_console(write, header, more):
    liked = write(f'{header}\nname = "PRODUCTION"\ncolour = "red"\nread_only = true\n{more}')
    assert (liked.name, liked.colour, liked.read_only, liked.problems) == ("PRODUCTION", "red", True, ())
    assert len(liked.clusters) == bool(more)


@pytest.mark.parametrize(
    ("table", "error"),
    [
        ("[cluster.bad]\nhosts = [a, b]\n", ":4: not TOML: each text in a list needs quotes"),
        ('[cluster.bad]\nhosts = ["a", 192.0.2.1]\n', ":4: not TOML: each text in a list needs quotes"),
        ("[cluster.bad]\nhosts = 192.0.2.1\n", ":4: not TOML: a value is true, false, or a text in quotes"),
        ('[cluster.bad]\nhosts = ["well"]\nuser = "root"\n', ":5: user belongs in ~/.ssh/config"),
        ('[cluster.bad]\nhosts = ["a"\n', ":4: not TOML"),
        ('[cluster.bad\nhosts = ["well"]\n', ":3: not TOML"),
        ('[bad]\nhots = ["well"]\n', ":4: unknown key hots"),
        ('[cluster.bad]\nnodes = ["well"]\n', ":4: unknown key nodes"),
        ("[cluster.bad]\n", ":3: this cluster needs hosts"),
        ("[cluster.bad]\nhosts = []\n", ":4: hosts must be a list"),
        ('[cluster.bad]\nhosts = ["-oPort=1"]\n', ":4: '-oPort=1' is not a host"),
        ('[cluster.bad]\nhosts = ["a b"]\n', ":4: 'a b' is not a host"),
        ('[cluster.bad]\nhosts = ["well"]\ncolour = "pink"\n', ":5: colour must be one of"),
        ('[cluster.bad]\nhosts = ["well"]\nread_only = "yes"\n', ":5: read_only must be true or false; the cluster is"),
        ('[[more]]\nhosts = ["well"]\n', ":3: this cluster needs a name"),
        ('[cluster.good]\nhosts = ["well"]\n', ":3: another cluster is named 'good'"),
        ('[clusters]\nbad = ["well"]\n', ":4: unknown key bad"),
    ],
)
def test_a_bad_entry_hides_no_other_cluster_and_is_never_ok(write, capsys, table, error):
    write(GOOD + table + listing("well"))
    assert main(["check", "--all"]) == 3
    printed = capsys.readouterr().out
    assert f"config.toml{error}" in printed
    assert "\nOK good: SERVING" in printed
    assert "\nOK well: SERVING" in printed


@pytest.mark.parametrize(
    ("hosts", "code", "summary"),
    [
        (["well"], 0, "OK - 1 cluster: 1 OK | ok=1;;;0;1 warning=0;;;0;1 critical=0;;;0;1 unknown=0;;;0;1"),
        (["well", "risky"], 1, "WARNING - 2 clusters: 1 WARNING (risky), 1 OK |"),
        (["risky", "refuses"], 3, "UNKNOWN - 2 clusters: 1 UNKNOWN (refuses), 1 WARNING (risky) |"),
        (["refuses", "down"], 2, "CRITICAL - 2 clusters: 1 CRITICAL (down), 1 UNKNOWN (refuses) |"),
    ],
)
def test_check_returns_the_worst_state(write, capsys, hosts, code, summary):
    write(listing(*hosts))
    assert main(["--all", "check"]) == code
    first, *others = capsys.readouterr().out.splitlines()
    assert first.startswith(f"COROCTL {summary}")
    assert len(others) == len(hosts)
    assert not any("|" in one for one in others)


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--ignore node --ignore margin", 0),
        ("--ignore margin --expect-off n3", 0),
        ("--ignore margin --expect-off risky/n3", 0),
        ("--ignore margin --expect-off well/n3", 1),
        ("--expect-off n9", 3),
        ("--host well", 3),
    ],
)
def test_the_options_of_check_apply_to_all(write, options, code):
    write(listing("well", "risky"))
    assert main(["check", "--all", *options.split()]) == code


def test_each_cluster_has_a_line_for_every_alarm(write, capsys):
    write(listing("risky"))
    assert main(["check", "--all", "-v"]) == 1
    _, cluster, *rest = capsys.readouterr().out.splitlines()
    assert cluster.count("n3 is offline") == 1
    assert [line.split()[1] for line in rest] == ["[margin]", "[node]"]


def test_without_clusters_check_says_how_to_list_one(write, capsys):
    write("")
    assert main(["check", "--all"]) == 3
    assert "config.toml: no cluster is listed; add a table" in capsys.readouterr().out


def test_without_a_terminal_the_wall_is_a_table(write, capsys):
    write(listing("well", "down"))
    assert main(["--all"]) == 2
    rows = [re.split(" {2,}", line)[:3] for line in capsys.readouterr().out.splitlines()]
    assert rows == [["CLUSTER", "VERDICT", "ONLINE"], ["down", "NO QUORUM", "1/3"], ["well", "SERVING", "3/3"]]


def test_the_json_of_all_has_the_status_of_each(write, capsys):
    write(f"{GOOD}[cluster.bad]\n")
    assert main(["status", "--all", "--json"]) == 1
    good, bad = json.loads(capsys.readouterr().out)["clusters"]
    assert (good["name"], good["status"]["verdict"]["state"], good["problems"]) == ("good", "SERVING", [])
    assert (bad["name"], bad["status"], len(bad["problems"])) == ("bad", None, 1)


def test_a_cluster_is_chosen_by_its_name(write, capsys):
    write(listing("well", "risky"))
    assert (main(["--cluster", "well", "check"]), main(["check", "--cluster=risky"])) == (0, 1)
    with pytest.raises(SystemExit, match="3"):
        main(["check", "--cluster", "wel"])
    assert "no cluster is named 'wel'; there are well, risky" in capsys.readouterr().err


@pytest.mark.parametrize("command", ["-l", "status", "check", "links"])
def test_an_error_in_the_chosen_cluster_is_reported_and_changes_no_result(write, capsys, command):
    write(f'{GOOD}colur = "red"\n[cluster.other]\nhosts = ["well"]\nuser = "root"\n')
    assert main(["--cluster", "good", command]) == 0
    printed = capsys.readouterr()
    assert re.fullmatch(r"coroctl: \S+config.toml\D+3: unknown key colur; .*\n", printed.err)
    assert "colur" not in printed.out


@pytest.mark.parametrize("command", ["-l", "status", "links"])
def test_a_host_that_cannot_be_read_is_named_once_with_its_remedy(write, capsys, command):
    assert main(["--host", "refuses", command]) == 1
    printed = capsys.readouterr()
    assert printed.err.startswith("coroctl: refuses: ssh cannot log in without a password; load your key")
    assert (printed.out + printed.err).count("refuses:") == 1


def test_planned_work_gets_no_advice_and_moves_no_fault_down_the_list():
    clusters = {
        "calm": during(GAP, SWITCHOVER),
        "joining": during(changed(TWO, role=None, can_vote=False, eligible=None), Work("join", TWO)),
        "faulty": during(changed(THREE, GAP, alarms=(Trouble("", code="STORE"),)), SWITCHOVER),
    }
    rows = all_clusters.lines([all_clusters.Found(*one, ()) for one in clusters.items()])[1:]
    assert [(one.split()[0], "Next:" in one) for one in rows] == [("faulty", True), ("joining", False), ("calm", False)]
