"""``coroctl metrics``: what Prometheus gets, and that it, its rules and the dashboard understand it."""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import threading
import urllib.error
import urllib.request
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlencode

import pytest

from coroctl.analysis.alarms import alarms, judge
from coroctl.cli.commands import metrics
from coroctl.cli.commands.metrics import exposition
from coroctl.cli.main import main
from coroctl.lab.host.run import until
from coroctl.model import Availability, NodeStatus, Replica, ReplicaHealth, Snapshot
from tests.alarms.build import NOW, THREE, TWO, WELL, changed, link

if TYPE_CHECKING:
    from collections.abc import Iterator

MONITORING = Path(__file__).parents[2] / "monitoring"
BROKEN = changed(TWO, links=(link(0, TWO)._replace(connected=False, downs=4), link(1, TWO)))
"""So there is an alarm, too."""


def shown(snapshot: Snapshot) -> str:
    found = alarms(snapshot, NOW)
    return exposition(snapshot, found, judge(snapshot, found))


def test_names_of_the_official_exporter_have_right_values_with_knet() -> None:
    lines = shown(BROKEN).splitlines()
    assert "ha_cluster_corosync_quorate 1" in lines
    assert 'ha_cluster_corosync_quorum_votes{type="total_votes"} 3' in lines
    assert 'ha_cluster_corosync_member_votes{node_id="1",node="n1",local="true"} 1' in lines
    assert "ha_cluster_corosync_ring_errors 1" in lines
    assert 'coroctl_link_failures_total{node_id="2",node="n2",link="0"} 3' in lines
    assert 'coroctl_link_latency_seconds{node_id="2",node="n2",link="1"} 0.0003' in lines
    assert 'coroctl_master{node_id="1",node="n1"} 1' in lines


def test_a_replica_has_its_state_and_a_lag_if_that_is_known() -> None:
    lagging = changed(TWO, replica=Replica(ReplicaHealth.FOLLOWING, 1, 100, 5000))
    lines = shown(changed(THREE, lagging, replica=Replica(ReplicaHealth.NOT_FOLLOWING))).splitlines()
    assert [line for line in lines if line.startswith("coroctl_replica")] == [
        'coroctl_replica_lag_bytes{node_id="2",node="n2"} 5000',
        'coroctl_replica_state{node_id="2",node="n2",state="following"} 1',
        'coroctl_replica_state{node_id="3",node="n3",state="not-following"} 1',
    ]


def test_what_is_not_known_is_absent() -> None:
    blind = WELL._replace(
        availability=Availability.SILENT, reason="why", quorate=None, quorum=None, mastership=None,
        nodes=tuple(one._replace(status=NodeStatus.UNKNOWN, votes=None, links=()) for one in WELL.nodes),
    )  # fmt: skip
    names = {line.split("{")[0].split()[0] for line in shown(blind).splitlines() if not line.startswith("#")}
    assert names == {"coroctl_verdict", "coroctl_alarms"}


def test_no_name_breaks_a_line() -> None:
    text = shown(changed(THREE, name='a"b\\c\nd'))
    assert 'node="a\\"b\\\\c\\\\nd"' in text
    assert "\x1b" not in shown(changed(THREE, name="\x1b[2J"))
    sample = re.compile(r'[a-z_:]+(\{([a-z_]+="([^"\\\n]|\\.)*",?)*\})? [-+.e0-9]+')
    assert all(line.startswith("# ") or sample.fullmatch(line) for line in text.splitlines())


def test_a_file_for_node_exporter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: WELL)
    assert main(["metrics", "--textfile", str(tmp_path)]) == 0
    assert "ha_cluster_corosync_quorate 1\n" in (tmp_path / "coroctl.prom").read_text()
    assert [file.name for file in tmp_path.iterdir()] == ["coroctl.prom"]
    assert main(["metrics", "--textfile", str(tmp_path / "missing")]) == 1


def test_no_link_leads_root_to_another_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The folder may belong to node_exporter's user."""
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: WELL)
    other = tmp_path / "other"
    other.write_text("precious")
    (tmp_path / f".coroctl.prom.{os.getpid()}").symlink_to(other)
    assert main(["metrics", "--textfile", str(tmp_path)]) == 1
    assert other.read_text() == "precious"


def test_a_wrong_address_is_refused(capsys: pytest.CaptureFixture[str]) -> None:
    for where in ("127.0.0.1:x", "127.0.0.1:99999", "192.0.2.1:9664"):
        assert main(["metrics", "--listen", where]) == 1
        assert f"coroctl: --listen {where}: " in capsys.readouterr().err


def free_port() -> int:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        port: int = bound.getsockname()[1]
        return port


@pytest.fixture
def served(monkeypatch: pytest.MonkeyPatch) -> str:
    """The address of a cluster's metrics; the thread ends with this process."""
    monkeypatch.setattr(metrics, "current", lambda _cluster: shown(BROKEN))
    where = f"127.0.0.1:{free_port()}"
    threading.Thread(target=metrics.serve, args=(where,), daemon=True).start()
    until(lambda: answers(where, "/metrics") != "", 100, "metrics")
    return where


def answers(where: str, path: str) -> str:
    try:
        with urllib.request.urlopen(f"http://{where}{path}", timeout=60) as answer:
            text: str = answer.read().decode()
            return text
    except urllib.error.HTTPError as refusal:
        refusal.close()
        return ""
    except OSError:
        return ""


def test_they_are_served(served: str) -> None:
    assert answers(served, "/metrics") == shown(BROKEN)
    assert answers(served, "/else") == ""


def expressions() -> Iterator[str]:
    board = json.loads((MONITORING / "grafana-dashboard.json").read_text())
    for panel in board["panels"]:
        for target in panel["targets"]:
            yield target["expr"].replace("$instance", ".*")


@pytest.mark.slow
@pytest.mark.needs("prometheus")
def test_prometheus_takes_metrics_rules_and_every_query_of_the_dashboard(served: str, tmp_path: Path) -> None:
    checked = subprocess.run(["promtool", "check", "metrics"], input=shown(BROKEN), text=True, capture_output=True)
    assert (checked.returncode, checked.stdout + checked.stderr) == (0, "")
    rules = MONITORING / "alerts.yml"
    subprocess.run(["promtool", "check", "rules", rules], check=True)
    (tmp_path / "conf.yml").write_text(
        f"global: {{scrape_interval: 1s}}\nrule_files: ['{rules}']\n"
        f"scrape_configs: [{{job_name: coroctl, static_configs: [{{targets: ['{served}']}}]}}]\n"
    )
    where = f"127.0.0.1:{free_port()}"
    command = [
        "prometheus", f"--config.file={tmp_path}/conf.yml", f"--storage.tsdb.path={tmp_path}/data",
        f"--web.listen-address={where}",
    ]  # fmt: skip

    def has_data(expression: str) -> bool:
        answer = answers(where, f"/api/v1/query?{urlencode({'query': expression})}")
        return answer != "" and json.loads(answer)["data"]["result"] != []

    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as prometheus:
        try:
            for expression in expressions():
                until(partial(has_data, expression), 30, f"data for {expression}")
        finally:
            prometheus.terminate()
