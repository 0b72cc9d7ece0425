"""``coroctl report`` writes a private archive with what maintainers need, and none of the secrets around it."""

from __future__ import annotations

import json
import stat
import tarfile
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from coroctl.analysis.history.evidence.merge import evidence_of_lines
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past
from coroctl.cli import target
from coroctl.cli.main import main
from coroctl.cli.report import parts
from coroctl.cli.report.redaction import Redactor
from coroctl.control.access.interface import Log
from coroctl.errors import CoroctlError
from coroctl.model import Availability, ManagedResource, Manager, Node, NodeStatus, Snapshot, Source
from coroctl.sources.config.shown_files import checked
from coroctl_widgets.logfile.memory_file import MemoryFile
from tests.sources.evidence.night import LOGS, START, Line, text

MARK = "s3cr"
"""Every planted secret contains this."""
NAMES = {1: "pve1", 2: "pve2", 3: "../pve3"}
CONF = """\
# the BMC's login is admin / s3cr-comment
totem {{
  version: 2
  cluster_name: prod
  key: s3cr-totem-key
  bmc: s3cr-unknown-key
}}
s3cr-stray-line
quorum {{
  device {{
    heuristics {{
      exec_db: /usr/bin/check s3cr-heuristics
    }}
  }}
}}
corolistener {{
  fence_conf: {folder}/fence.conf
  service_check: http://monitor:s3cr-url@127.0.0.1/health?auth=s3cr-query
  migration_uri: qemu+ssh://root:s3cr/uri@%s/system
}}
"""
FENCE_CONF = "[*]\nagent = fence_ipmilan\npassword = s3cr fence#1\nsnmp_priv_passwd = s3cr-snmp\n"
CIB = '<nvpair id="a" name="passwd" value="s3cr&amp;cib"/>'
LEAKS = (
    ("corolistener", 'pve1 4 hook hook=master program=/etc/h code=1 cause=failed text="s3cr-printed by a hook"'),
    ("corolistener", 'pve1 4 fencing-failed of=3 text="fence_ipmilan: login with s3cr fence#1 or s3cr-snmp failed"'),
    ("corolistener", "pve1 4 step-error step=start why=coroctl-key-1:s3cr0123"),
    ("pacemaker-controld", "notice: db_start_0@pve1 output [ s3cr-printed by an agent ]"),
    ("pacemaker-based", 'info: ++ <nvpair name="bmc" value="s3cr-parameter"/>'),
    ("pacemaker-controld", "notice: Result of start operation for db on pve1: error (s3cr&cib was refused)"),
    ("pve-ha-lrm", "start failed: command 'kvm -vnc :1,password=s3cr-vnc' failed"),
    ("sshd", "Invalid user s3cr-typed-as-name"),
    ("corosync", "[MAIN  ] parse error in config: s3cr-totem-key"),
)


class Cluster:
    """Stands for the `Target` and its `ClusterAccess`."""

    hosts = ()

    def __init__(self, folder):
        self.conf = CONF.format(folder=folder).encode()
        self.lines = {node: text(lines) for node, lines in LOGS.items()}
        self.lines["pve1"] = text(sorted([*LOGS["pve1"], *(Line(727, "pve1", *leak) for leak in LEAKS)]))

    def cluster(self):
        return self

    def snapshot(self):
        failed = ManagedResource("db", "primitive", "failed", cause="failed", detail="start: mysql -ps3cr-exit failed")
        nodes = tuple(Node(node, name, "", NodeStatus.JOINED) for node, name in NAMES.items())
        manager = Manager("Pacemaker", (("DC", "pve1"),), resources=(failed,))
        return Snapshot(Source.COROSYNC, Availability.ANSWERED, "prod", nodes, quorate=True, local=1, manager=manager)

    def configuration(self, file):
        return checked(self.conf, file)

    def history(self, _known, _period_s):
        logs = {name: lines.splitlines() for name, lines in zip(NAMES.values(), self.lines.values(), strict=True)}
        return story_of(Past((), NAMES, START, START + 1600), evidence_of_lines(logs, NAMES, START, START + 1600))

    def logs(self, _snapshot):
        return [Log("journal", "this node", "journal", lambda _: MemoryFile(self.lines["pve1"].encode()))]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "fence.conf").write_text(FENCE_CONF)
    (tmp_path / "cib.xml").write_text(CIB)
    monkeypatch.setattr(parts, "CIB", str(tmp_path / "cib.xml"))
    made = Cluster(tmp_path)
    monkeypatch.setattr(target, "of", lambda _args: made)
    return made


def written(capsys, *arguments):
    assert main(["report", *arguments]) == 0
    path = Path(capsys.readouterr().out.strip())
    with tarfile.open(path) as archive:
        return path, {one.name.partition("/")[2]: archive.extractfile(one).read().decode() for one in archive}


@pytest.mark.usefixtures("cluster")
def test_it_has_what_maintainers_ask_for_and_no_secret(capsys):
    path, files = written(capsys)
    assert [(name, line) for name, content in files.items() for line in content.splitlines() if MARK in line] == []
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert path.name.startswith(f"coroctl-report-prod-{time.strftime('%Y')}")
    assert sorted(files) == [
        *("README", "corosync.conf", "events.txt", "evidence/_._pve3.log", "evidence/pve1.log", "evidence/pve2.log"),
        *("incidents.json", "incidents.txt", "journal/pve1.log", "links.txt", "lint.txt", "status.json", "status.txt"),
        "versions.txt",
    ]
    assert files["corosync.conf"].splitlines()[3:5] == ["  cluster_name: prod", "  key: [redacted]"]
    assert "fence_ipmilan: login with [redacted]" in files["evidence/pve1.log"]
    assert "kvm -vnc :1,password=[redacted]" in files["journal/pve1.log"]
    assert "hook /etc/h failed with status 1" in files["events.txt"]
    assert json.loads(files["status.json"])["manager"]["resources"][0]["state"] == "failed"
    assert json.loads(files["incidents.json"])["incidents"]


def over_ssh(cluster, refusal=""):
    def file(path, _size):
        found = Path(path).is_file() and path.startswith(("/" + str(Path.cwd()), str(Path.cwd()))) and not refusal
        errors = refusal or "No such file or directory"
        result = SimpleNamespace(code=not found, errors=errors, output=Path(path).read_bytes() if found else b"")
        return SimpleNamespace(result=lambda _timeout: result)

    host = SimpleNamespace(answer=SimpleNamespace(host="pve1"), file=file, coroctl=lambda _words: file("", 0))
    cluster.hosts, cluster.remote = ("pve1",), SimpleNamespace(hosts=lambda: [host], first_host=lambda: host)


def test_the_passwords_of_remote_nodes_are_removed(cluster, capsys):
    over_ssh(cluster)
    files = written(capsys)[1]
    assert [name for name, content in files.items() if MARK in content] == []
    assert "Missing" not in files["README"]


def test_it_warns_of_passwords_that_it_cannot_know(cluster, capsys):
    over_ssh(cluster, "Permission denied")
    assert "cib.xml on pve1: cannot be read, so a password" in written(capsys)[1]["README"]


def test_a_part_that_cannot_be_read_is_named(cluster, capsys):
    def refuse(*_):
        raise CoroctlError("the journal is not readable")

    cluster.history = refuse
    _, files = written(capsys, "-o", "a.tgz")
    assert "Missing: incidents.txt, incidents.json, events.txt, journal/pve1.log: the journal is not" in files["README"]
    assert "status.txt" in files


@pytest.mark.usefixtures("cluster")
def test_nothing_is_overwritten(capsys):
    assert main(["report", "-o", "fence.conf"]) == 1
    assert "fence.conf exists" in capsys.readouterr().err
    assert Path("fence.conf").read_text() == FENCE_CONF


@pytest.mark.parametrize(
    "line",
    [
        "postgresql://app:s3cr@x@db/app",
        "GET https://hooks.example.org/services/T0/s3cr0123456789abcdefghij",
        "https://example.org/a?k=s3cr",
        "PGPASSWORD=s3cr psql",
        "password: 'two s3cr'",
        '{"api_key": "two s3cr"}',
        r'why="password=\"two s3cr\" refused"',
        "<graphics type='vnc' passwd='s3cr'/>",
        '<nvpair name="password" value="s3cr"/>',
        "fence_apc --password s3cr --community=s3cr",
        "ipmitool -I lanplus -U admin -P s3cr chassis",
        "curl -u admin:s3cr -H 'Authorization: Bearer s3cr'",
        "CREATE USER a PASSWORD 's3cr'",
        "VAULT_TOKEN=s3cr",
    ],
)
def test_what_looks_like_a_secret_is_hidden(line):
    assert MARK not in Redactor([]).text(line)


@pytest.mark.parametrize(
    "line",
    [
        "  token: 3000",
        "  keyfile: /etc/corosync/authkey",
        "  link_mode: passive",
        "  node_check_passes: all",
        "host: host: 2 (passive) best link: 0 (pri: 1)",
        "token timed out (3650ms)",
        "service_check: http://127.0.0.1:8008/primary",
    ],
)
def test_what_maintainers_need_stays(line):
    assert Redactor([]).text(line) == line
