"""``vm stop`` and ``vm start`` are followed through lists of VMs that may be older than the request."""

from __future__ import annotations

from coroctl.analysis.vms import VmList, VmView
from coroctl.changes import ChangeKind, Seen
from coroctl.control.change import follow
from coroctl.control.operations import power_request
from coroctl.control.preflight import Holdup, PreflightResult
from coroctl.control.vm_answers import of_forget, with_names
from coroctl.model import VmNotice
from coroctl.sources.corolistener.client import Outcome

RUNNING = VmView("a", 2, "running", "running", 2, 512, None, (), None, live=False, stayed=None)
STOPPING = RUNNING._replace(wanted="off", stopping=True)
OFF = RUNNING._replace(wanted="off", seen="off", stopped_with_all=True)
FAILED = RUNNING._replace(node=None, seen="failed", failed_on=(1, 2))
NO_DISK = VmNotice("a", 1, "no disk", unplaced=True)
SUSPENDED = (Holdup(2, "node2 is suspended"),)


class ScriptedDaemon:
    """Accepts the request at once. `story` has the VMs and notices from each second on."""

    def __init__(self, story):
        self._story = story
        self._now = 0.0

    def now(self):
        return self._now

    def ask(self, _meanwhile):
        return Outcome("ok", "")

    def wait(self, wait_s, _answer):
        self._now += wait_s

    def names(self):
        return {1: "node1", 2: "node2"}

    def vms(self):
        since = max(second for second in self._story if second <= self._now)
        vms = tuple(row for row in self._story[since] if isinstance(row, VmView))
        notices = tuple(row for row in self._story[since] if isinstance(row, VmNotice))
        return VmList(vms, known=True, position=f"1.{since}", notices=notices)


def followed(action, name, story, vm_stop_s=60, holdups=()):
    preflight = PreflightResult("a", Seen(1, 1, ""), (), (), "", None, None, 0, False, False, vm_stop_s=vm_stop_s)
    return follow(
        ScriptedDaemon(story), power_request(action, name), preflight._replace(holdups=holdups), lambda _: None
    )


def test_a_failure_from_before_the_request_is_not_its_outcome():
    for story in ({0: [FAILED, NO_DISK], 9: [RUNNING]}, {0: [FAILED, NO_DISK], 0.5: [FAILED, NO_DISK], 1.5: [RUNNING]}):
        assert followed(ChangeKind.VM_START, "a", story).done


def test_a_failure_ends_the_wait_only_when_the_other_vms_have_started():
    off = OFF._replace(name="b")
    story = {0: [OFF, off], 1: [FAILED, off, NO_DISK], 20: [FAILED, RUNNING._replace(name="b"), NO_DISK]}
    report = followed(ChangeKind.VM_START, None, story)
    assert (report.verdict, report.took_s) == ("failed", 20)
    assert report.why.startswith("a does not run: no disk. ")


def test_a_failure_for_whose_reason_the_master_has_no_room_ends_the_wait():
    others = [NO_DISK._replace(machine=name) for name in "xyz"]
    report = followed(ChangeKind.VM_START, "a", {0: [OFF], 1: [FAILED, *others]})
    assert report.why.startswith("a does not run: it failed on node1 and node2")


def test_the_wait_follows_the_setting():
    story = {0: [RUNNING], 1: [STOPPING], 301: [OFF]}
    assert followed(ChangeKind.VM_STOP, "a", story, vm_stop_s=300).done
    assert followed(ChangeKind.VM_STOP, "a", story).missing == "a is not off yet: node2 is asked to shut it down"


def test_the_wait_goes_on_while_vms_keep_stopping():
    stopping = STOPPING._replace(name="b")
    story = {0: [STOPPING, stopping], 80: [OFF, stopping], 160: [OFF, OFF._replace(name="b")]}
    assert followed(ChangeKind.VM_STOP, None, story).done


def test_an_unknown_state_is_not_off():
    assert followed(ChangeKind.VM_STOP, "a", {0: [RUNNING], 1: [OFF._replace(seen="unknown")]}).missing


def test_an_opposite_request_ends_the_wait():
    report = followed(ChangeKind.VM_STOP, "a", {0: [RUNNING], 1: [STOPPING], 5: [RUNNING]})
    assert (report.verdict, report.why) == ("failed", "a was started again meanwhile: see coroctl events")


def test_a_node_that_cannot_act_is_not_waited_for_and_its_last_report_proves_nothing():
    for action, before in ((ChangeKind.VM_START, OFF), (ChangeKind.VM_START, RUNNING), (ChangeKind.VM_STOP, RUNNING)):
        report = followed(action, "a", {0: [before]}, holdups=SUSPENDED)
        assert (report.missing, report.took_s) == ("the request for a is only stored, because node2 is suspended", 0)


def test_the_vms_of_the_other_nodes_are_still_waited_for():
    elsewhere = {"name": "b", "node": 1, "seen_on": 1}
    story = {0: [OFF, OFF._replace(**elsewhere)], 7: [OFF._replace(wanted="running"), RUNNING._replace(**elsewhere)]}
    report = followed(ChangeKind.VM_START, None, story, holdups=SUSPENDED)
    assert (report.missing, report.took_s) == ("the request for a is only stored, because node2 is suspended", 7)
    story[7] = [story[7][0], FAILED._replace(name="b"), NO_DISK._replace(machine="b")]
    report = followed(ChangeKind.VM_START, None, story, holdups=SUSPENDED)
    assert (report.verdict, report.took_s) == ("failed", 7)
    assert "node2 is suspended; b does not run: no disk" in report.why


def test_a_failed_migration_is_not_quoted():
    off = OFF._replace(stayed="no route")
    report = followed(ChangeKind.VM_START, "a", {0: [off], 1: [off._replace(wanted="running")]})
    assert report.missing == "a is not running yet: off on node2"


def test_a_guest_that_is_being_shut_down_is_not_said_to_run():
    steps = []
    daemon = ScriptedDaemon({0: [STOPPING]})
    daemon.ask = lambda _meanwhile: daemon._story.update({0: [RUNNING]}) or Outcome("ok", "")
    preflight = PreflightResult("a", Seen(1, 1, ""), (), (), "", None, None, 0, False, False)
    report = follow(daemon, power_request(ChangeKind.VM_START, "a"), preflight, steps.append)
    assert report.missing.startswith("a may still be shutting down on node2: a shutdown that has begun is completed")
    assert ([step.text for step in steps], report.took_s) == (["requested"], 0)


def test_a_guest_that_was_seen_off_after_its_shutdown_counts_as_running_again():
    stopping = STOPPING._replace(stopped_with_all=True)
    off = OFF._replace(name="b")
    story = {0: [stopping, off], 1: [RUNNING._replace(seen="off"), off], 2: [RUNNING, RUNNING._replace(name="b")]}
    assert followed(ChangeKind.VM_START, None, story).done


def test_only_the_masters_own_node_ids_are_replaced_with_names():
    names = {1: r"n\1"}
    failure = "its start failed on node 1, 2: its start failed on node 1"
    assert with_names(failure, names) == r"its start failed on n\1 and node 2: its start failed on node 1"
    remark = "it is defined on node 1, and off; its definition is saved in a.tar.gz on node 1-0f.tar.gz on node 1"
    named = r"it is defined on n\1, and off; its definition is saved in a.tar.gz on node 1-0f.tar.gz on n\1"
    assert of_forget(remark, names) == named
