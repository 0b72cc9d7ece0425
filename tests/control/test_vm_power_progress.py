"""``vm stop`` and ``vm start`` are followed through lists of VMs that may be older than the request."""

from __future__ import annotations

from coroctl.analysis.vms import VmList, VmView
from coroctl.changes import ChangeKind, Seen
from coroctl.control.change import follow
from coroctl.control.operations import power_request
from coroctl.control.preflight import PreflightResult
from coroctl.model import VmNotice
from coroctl.sources.corolistener.client import Outcome

RUNNING = VmView("a", 2, "running", "running", 2, 512, None, (), None, live=False, stayed=None)
STOPPING = RUNNING._replace(wanted="off", stopping=True)
OFF = RUNNING._replace(wanted="off", seen="off", stopped_with_all=True)
FAILED = RUNNING._replace(node=None, seen="failed", failed_on=(1, 2))
NO_DISK = VmNotice("a", 1, "no disk", unplaced=True)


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


def followed(action, name, story, vm_stop_s=60):
    preflight = PreflightResult("a", Seen(1, 1, ""), (), (), "", None, None, 0, False, False, vm_stop_s=vm_stop_s)
    return follow(ScriptedDaemon(story), power_request(action, name), preflight, lambda _step: None)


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
