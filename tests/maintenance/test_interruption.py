"""Requests to stop a maintenance on a simulated cluster: before, during and after its handover."""

from __future__ import annotations

import errno

import pytest

from coroctl.changes import ChangeKind
from coroctl.control.change import Report
from coroctl.control.interruption import interruption_of
from coroctl.control.maintenance.procedure import Procedure
from coroctl.control.operations import OperationRequest
from tests.maintenance.test_failed_handover import make  # noqa: F401 - a fixture
from tests.maintenance.test_procedure import BEGIN, ran, rolling

pytestmark = pytest.mark.thorough


@pytest.fixture
def cluster(make):  # noqa: F811
    return make()


def request_stop_once_suspended(cluster, procedure):
    """Return a list that gets the answer to the request: whether it must wait."""
    answers = []

    def request_stop():
        if not answers and cluster.node(1).suspended:
            answers.append(procedure.interruption.request())

    cluster.meanwhile = request_stop
    return answers


@pytest.mark.parametrize("is_rolling", [False, True], ids=["one", "all"])
def test_a_handover_that_fails_is_taken_back(cluster, tmp_path, is_rolling):
    cluster.break_start(2, 3)
    procedure = rolling(cluster, tmp_path, reboots=False) if is_rolling else Procedure(cluster)
    answers = request_stop_once_suspended(cluster, procedure)
    report = cluster.do(BEGIN, 0 if is_rolling else 1, procedure)
    assert (answers, report.verdict) == ([True], "failed")
    assert "node1 was resumed, and must NOT be switched off" in report.why
    assert cluster.master() == 1


def test_a_handover_that_works_is_finished_and_stays(cluster):
    procedure = Procedure(cluster)
    answers = request_stop_once_suspended(cluster, procedure)
    report = cluster.do(BEGIN, 1, procedure)
    assert (answers, report.verdict) == ([True], "unknown")
    assert report.why.startswith("interrupted. Now node2 serves. node1: in maintenance, suspended. Run the same")
    assert cluster.do(BEGIN, 1).why == "node1 is in maintenance, and may be switched off"


def test_a_rolling_run_does_not_go_on_to_the_masters_command(cluster, tmp_path):
    procedure = rolling(cluster, tmp_path, reboots=False)
    request_stop_once_suspended(cluster, procedure)
    assert cluster.do(BEGIN, 0, procedure).verdict == "unknown"
    assert ran(tmp_path) == ["node2", "node3"]
    assert cluster.do(BEGIN, 0, rolling(cluster, tmp_path, reboots=False)).done
    assert ran(tmp_path) == ["node2", "node3", "node1"]


@pytest.mark.parametrize("at", ["marking node1", "suspending node1"])
def test_no_handover_begins_after_a_request(cluster, at):
    procedure = Procedure(cluster)
    answers = []

    def on_step(step):
        if step.text.startswith(at):
            answers.append(procedure.interruption.request())

    assert cluster.do(BEGIN, 1, procedure, on_step=on_step).verdict == "unknown"
    assert (answers, cluster.master(), cluster.node(1).suspended) == ([False], 1, False)


def test_a_suspension_that_is_refused_is_not_requested_again(cluster):
    procedure = Procedure(cluster)
    carry_out = cluster.carry_out
    suspensions = []

    def refuse_suspension(operation, preflight, on_step):
        if operation.action is not ChangeKind.SUSPEND:
            return carry_out(operation, preflight, on_step)
        suspensions.append(procedure.interruption.request())
        return Report("refused", "another change is under way", "", (), 0, about_master=False)

    cluster.carry_out = refuse_suspension
    assert (cluster.do(BEGIN, 1, procedure).verdict, suspensions) == ("unknown", [True])


@pytest.mark.parametrize("number", [errno.EIO, errno.EPIPE], ids=errno.errorcode.get)
def test_output_that_fails_from_the_suspension_on_does_not_prevent_the_way_back(cluster, number):
    def write(_step):
        if cluster.node(1).suspended:
            raise OSError(number, "nobody reads")

    cluster.break_start(2, 3)
    assert cluster.do(BEGIN, 1, on_step=write).verdict == "failed"
    assert (cluster.master(), cluster.node(1).maintenance) == (1, None)


def test_output_that_fails_before_the_handover_ends_the_run(cluster):
    def write(_step):
        raise BrokenPipeError

    with pytest.raises(BrokenPipeError):
        cluster.do(BEGIN, 1, on_step=write)
    assert (cluster.master(), cluster.node(1).maintenance) == (1, None)


@pytest.mark.parametrize(
    ("operation", "must_wait"),
    [
        (OperationRequest(ChangeKind.PROMOTE, 2), True),
        (OperationRequest(ChangeKind.PRIORITY, 1, 0), True),
        (OperationRequest(ChangeKind.PRIORITY, 3, 0), False),
        (OperationRequest(ChangeKind.SUSPEND, 1), False),
    ],
    ids=["promote", "priority that moves the role", "other priority", "suspend"],
)
def test_a_single_change_is_waited_for_only_if_it_may_be_taken_back(cluster, operation, must_wait):
    assert interruption_of(cluster, operation, cluster.preflight(operation)).request() is must_wait
