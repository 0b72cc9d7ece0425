"""What `node add` copies to a host, which hosts it refuses, and when `node remove --stop` may stop a node first."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from coroctl.changes import ChangeKind
from coroctl.cli import main
from coroctl.cli.commands import node as node_command
from coroctl.cli.parser import Parser
from coroctl.conf.cluster import Cluster, read_cluster
from coroctl.conf.document import Document
from coroctl.conf.findings import LocalAddress
from coroctl.control.access.remote_changes import words
from coroctl.control.operations import OperationRequest
from coroctl.daemon.service.systemctl import ServiceError
from coroctl.model import Availability, Node, NodeStatus, Replica, ReplicaHealth, Role, Snapshot, Source
from coroctl.recipes.known import RECIPES
from coroctl.setup.answers import Refused
from coroctl.setup.hosts.login import Result
from coroctl.setup.hosts.survey import Facts, survey
from coroctl.setup.keepalived.translation import wrappers
from coroctl.setup.membership import adding, checks, instructions, removing, steps
from coroctl.setup.steps import printed
from tests.alarms.build import WELL
from tests.cli.hosts.test_refusals import DATABASE, Scripted

NEW = OperationRequest(ChangeKind.NODE_ADD, 4, 1, name="node4", addresses=("10.0.0.4",))


def conf(*numbers: int, name: str = "web", settings: str = "") -> bytes:
    nodes = "".join(f"node {{\nname: node{n}\nnodeid: {n}\nring0_addr: 10.0.0.{n}\n}}\n" for n in numbers)
    return f"totem {{\ncluster_name: {name}\n}}\nnodelist {{\n{nodes}}}\ncorolistener {{\n{settings}\n}}\n".encode()


def cluster(settings: str = "") -> Cluster:
    return read_cluster(Document.parse(conf(1, 2, 3, settings=settings)))


def output(command: str) -> str:
    return subprocess.check_output(["sh", "-c", command], text=True)


class FormerNode:
    """The shell of a host that has corolistener's state, a fence.conf, a hook, and no other cluster software."""

    name = "root@10.0.0.4"

    def run(self, command: str) -> Result:
        return Result(0 if "/var/lib/corolistener" in command else 1, b"", "")

    def read(self, path: str) -> bytes:
        if path == wrappers.HOOK:
            return wrappers.hook([("promote", wrappers.Command(("/etc/keepalived/up.sh", "MASTER")))]).encode()
        return b"[node4]\nagent = fence_ipmilan\nip = 192.0.2.4\n"


def host(file: bytes) -> Facts:
    return Facts(FormerNode(), "node4", (LocalAddress("eth0", "10.0.0.4", 24),), (), file)


def parsed(*arguments: str):
    parser = Parser()
    node_command.configure(parser)
    return parser.parse_args(arguments)


def test_a_host_gets_hooks_checks_and_fence_conf_and_a_witness_only_keys(tmp_path: Path, monkeypatch) -> None:
    modes = {"etc/hooks.d/a $(b): c": 0o750, "check it": 0o755, "fence.conf": 0o600, "etc/key": 0o600}
    (tmp_path / "etc/hooks.d").mkdir(parents=True)
    for name, mode in modes.items():
        (tmp_path / name).touch()
        (tmp_path / name).chmod(mode)
    monkeypatch.setattr(steps, "FOLDER", f"{tmp_path}/etc")
    paths = {"keyfile": "etc/key", "node_check": "check it", "fence_conf": "fence.conf", "service_check": "/bin/true"}
    ours = cluster("\n".join(f"{key}: {tmp_path / name}" for key, name in paths.items()))
    given = steps.equipment(ours, output, witness=False)
    found = [(str(Path(file.path).relative_to(tmp_path)), file.mode) for file in (given.keys[0], *given.files)]
    assert sorted(found) == sorted(modes.items())
    assert steps.equipment(ours, output, witness=True) == steps.Equipment(given.keys)


def test_a_new_host_does_not_inherit_the_record_that_the_service_ran_on_a_standby(tmp_path: Path, monkeypatch) -> None:
    record, hook = tmp_path / "ran-on-standby", tmp_path / "hook"
    record.write_text("nginx.service")
    hook.touch()
    monkeypatch.setattr(steps, "FOLDER", str(tmp_path))
    monkeypatch.setattr(steps, "RAN_ON_STANDBY", record)
    assert [file.path for file in steps.equipment(cluster(), output, witness=False).files] == [str(hook)]


@pytest.mark.parametrize("name", RECIPES)
def test_a_new_host_never_runs_the_steps_of_a_recipes_first_node(name: str) -> None:
    lines = list(
        printed([steps.Joining("new", steps.Equipment((), recipe=RECIPES[name])).handing_over(())], steps.SOURCE)
    )
    assert not [line for line in lines if "--first" in line or "make-secrets" in line or line.count("@") > 1]
    assert ("ssh root@new coroctl postgresql setup" in lines) == (name == "postgresql-replicated")
    assert lines[-1].endswith("systemctl restart corolistener'")


@pytest.mark.parametrize(
    ("file", "wanted", "problem"),
    [
        (conf(1, 2, 3, 4), NEW._replace(name="node5"), "is node4, not node5"),
        (conf(1, 2, 3, 4), NEW._replace(addresses=("10.0.0.4", "10.1.0.4")), "does not have the address 10.1.0.4"),
        (conf(1, 2, 3, 4, name="mail"), NEW, "another cluster"),
        (conf(4, 5, 6), NEW, "another cluster"),
        (b"totem {", NEW, "another cluster"),
    ],
    ids=["name", "address", "cluster name", "other nodes", "invalid file"],
)
def test_the_wrong_host_is_refused(file: bytes, wanted: OperationRequest, problem: str) -> None:
    [found] = checks.of_host(host(file), wanted, cluster())
    assert problem in found


def test_a_removed_node_may_return_under_its_id() -> None:
    assert list(checks.of_host(host(conf(1, 4, 7)), NEW, cluster())) == []


def test_a_removed_node_may_return_with_another_id_and_address_unless_it_was_lost() -> None:
    moved, wanted = host(conf(1, 2, 3, 4).replace(b"10.0.0.4", b"10.0.0.44")), NEW._replace(node=5)
    assert list(checks.of_host(moved, wanted, cluster())) == []
    [problem] = checks.of_host(moved, wanted, cluster("lost_nodes: 4"))
    assert "save its data" in problem


def test_hooks_arrive_only_with_the_stop_of_the_service() -> None:
    joining = steps.Joining("new", steps.Equipment((), (steps.File(wrappers.HOOK, 0o755),)))
    assert wrappers.HOOK not in "".join(printed([joining.trying("draft"), joining.configuring(only_votes=True)], ""))
    assert wrappers.HOOK in "".join(printed([joining.handing_over(())], ""))


def test_a_recipe_is_tried_without_touching_the_hosts_own_configuration() -> None:
    recipe = RECIPES["haproxy"]
    files, shared = (tuple(steps.File(path, 0o644) for path in paths) for paths in (recipe.paths, recipe.shared))
    step = steps.Joining("new", steps.Equipment((), files, recipe, shared)).trying("draft")
    written = [action.target or action.path for action in step.actions if isinstance(action, steps.Copy)]
    assert not [path for path in written if path in recipe.shared or "systemd" in path]
    assert f"haproxy -c -f {written[-1]} " in list(printed([step], ""))[-1]


def test_a_host_never_has_the_mark_without_the_clusters_file() -> None:
    first, second = printed([steps.Joining("new", steps.Equipment(())).configuring(only_votes=True)], "")
    assert ("corosync.conf" in first, "joining" in second) == (True, True)


def test_the_steps_are_printed_without_systemd_and_move_no_state_of_an_unknown_node(monkeypatch) -> None:
    def fail(_service: str) -> None:
        raise ServiceError("no answer")

    monkeypatch.setattr("coroctl.setup.service_units.members_here", fail)
    monkeypatch.setattr(instructions, "load_document", lambda _: Document.parse(conf(1, settings="service: a.service")))
    text = "".join(instructions.after_adding("node4", "10.0.0.4", witness=False))
    assert ("disable --now a.service" in text, "mktemp" in text) == (True, False)


@pytest.mark.parametrize(("third", "reasons"), [(NodeStatus.JOINED, []), (NodeStatus.LEFT, ["node3: offline"])])
def test_a_new_node_is_not_restarted_while_its_vote_is_needed(third: NodeStatus, reasons: list[str]) -> None:
    nodes = tuple(Node(n, f"node{n}", "", third if n == 3 else NodeStatus.JOINED, Role.SLAVE) for n in (1, 2, 3, 4))
    snapshot = Snapshot(Source.DAEMON, Availability.ANSWERED, "web", nodes, quorate=True)
    assert list(adding.why_needed(read_cluster(Document.parse(conf(1, 2, 3, 4))), 4, snapshot))[-1:] == reasons


def test_a_host_needs_its_section_in_fence_conf() -> None:
    assert list(checks.of_fencing(host(b""), NEW, cluster("fencing: agent"))) == []
    [problem] = checks.of_fencing(host(b""), NEW._replace(name="node5"), cluster("fencing: agent"))
    assert "node5 could not be fenced" in problem


def test_a_host_needs_the_scripts_that_came_from_keepalived() -> None:
    [problem] = checks.of_scripts(host(b""), host(b""), steps.Equipment((), (steps.File(wrappers.HOOK, 0o755),)))
    assert "node4 has no /etc/keepalived/up.sh" in problem


def test_a_host_needs_a_script_that_a_shell_runs() -> None:
    class WithScript(FormerNode):
        def run(self, command: str) -> Result:
            return Result(0 if "/opt/up" in command else 1, b"", "")

        def read(self, _path: str) -> bytes:
            return wrappers.hook([("promote", wrappers.Command(("/bin/bash", "/opt/up", "/etc/optional")))]).encode()

    given = steps.Equipment((), (steps.File(wrappers.HOOK, 0o755),))
    problems = checks.of_scripts(host(b"")._replace(login=WithScript()), host(b""), given)
    assert [one.split()[3] for one in problems] == ["/bin/bash,", "/opt/up,"]


def test_a_listed_node_is_set_up_only_as_it_is_listed() -> None:
    same = NEW._replace(name="node3", addresses=("10.0.0.3",))
    assert adding.entry_of(cluster(), NEW, None) is None
    assert adding.entry_of(cluster(), same, None) == cluster().nodes[2]
    for other, nodeid in ((same, 4), (same._replace(witness=True), None), (NEW._replace(name="node3"), None)):
        with pytest.raises(Refused, match="node3 is listed as node 3"):
            adding.entry_of(cluster(), other, nodeid)


@pytest.mark.parametrize(
    ("leaver", "second", "expected"),
    [
        (3, {}, True),
        (1, {}, False),
        (3, {"status": NodeStatus.LEFT}, False),
        (3, {"can_vote": False}, False),
        (3, {"replica": Replica(ReplicaHealth.NOT_FOLLOWING)}, False),
    ],
)
def test_a_node_is_stopped_first_only_if_the_service_goes_on(leaver: int, second: dict, expected: bool) -> None:
    copy = Replica(ReplicaHealth.FOLLOWING, lag_bytes=0)
    one, two, three = (Node(n, f"node{n}", "", NodeStatus.JOINED, Role.SLAVE, replica=copy) for n in (1, 2, 3))
    nodes = (one._replace(role=Role.MASTER), two._replace(**second), three)
    assert removing.can_stop_first(WELL._replace(nodes=nodes), cluster(), nodes[leaver - 1]) is expected


def test_the_nodes_parser_reads_an_addition_as_it_was_meant() -> None:
    args = parsed(*words(NEW._replace(name="--yes", addresses=("a", "b"), value=7))[1:])
    assert (args.name, args.addresses, args.nodeid, args.prio, args.yes) == ("--yes", "a,b", 4, 7, False)
    assert parsed(*words(NEW._replace(witness=True))[1:]).witness


def test_earlier_abbreviations_keep_their_meaning() -> None:
    args = parsed("add", "a", "b", "--p", "5", "--s")
    assert (args.prio, args.steps, args.set_up) == (5, True, False)
    assert not parsed("remove", "a", "--st").stop


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("add a b --package x", "need --set-up"),
        ("remove a --login x", "needs --stop"),
        ("remove a --stop --json", "cannot be combined"),
    ],
)
def test_options_that_would_have_no_effect_are_errors(line: str, error: str, capsys) -> None:
    assert main.main(["node", *line.split()]) == 1
    assert error in capsys.readouterr().err


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({"pg_lsclusters": "15 main 5432 online\n15 other 5433 online"}, "has 2 PostgreSQL clusters"),
        ({"mountpoint": ""}, "cannot rename /data"),
        ({"/data.coroctl": ""}, "move /data.coroctl away"),
    ],
)
def test_a_database_that_cannot_be_set_aside_is_found_before_the_change(answers, reason) -> None:
    given = steps.Equipment((), recipe=RECIPES["postgresql-replicated"])
    assert not list(checks.of_service(survey(Scripted("b", DATABASE)), NEW, cluster(), given))
    [found] = checks.of_service(survey(Scripted("b", DATABASE | answers)), NEW, cluster(), given)
    assert reason in found
