"""What preflights and the node's page say about a witness."""

from __future__ import annotations

import pytest

from coroctl.changes import ChangeKind
from coroctl.control.maintenance.procedure import Procedure
from coroctl.control.operations import OperationRequest
from coroctl.decision.lease_types import Identity
from coroctl.decision.settings import Member, Settings
from coroctl.demo.records import RecordingCluster
from coroctl.tui.presenters.answers import role
from tests.maintenance.stepped import Stepped
from tests.tui.test_presenters import view

WITNESS = 3


@pytest.fixture
def cluster(monkeypatch):
    members = (Member(1, 20), Member(2, 10), Member(WITNESS, 0, witness=True))
    settings = Settings(Identity(1, "f0"), members, failback=True)
    monkeypatch.setattr("coroctl.demo.simulated.populated", lambda seed: RecordingCluster(seed, settings))
    return Stepped()


def test_its_maintenance_promises_neither_the_master_role_nor_vms(cluster):
    procedure, roles = cluster.timed(Procedure(cluster)), []
    for action in (ChangeKind.MAINTENANCE, ChangeKind.MAINTENANCE_END):
        operation = OperationRequest(action, WITNESS)
        found = procedure.preflight(operation)
        assert "successor" not in {one.name for one in found.checks}
        roles += [one.text for one in found.effects if one.what == "role"]
        procedure.carry_out(operation, found, lambda _step: None)
    assert roles == ["node3 is suspended, but still votes, until coroctl maintenance node3 --end", "node3 is resumed"]


def test_promoting_it_offers_no_override(cluster):
    found = cluster.preflight(OperationRequest(ChangeKind.PROMOTE, WITNESS))
    assert "failback" not in {one.name for one in found.checks}


def test_its_page_does_not_present_it_as_a_problem(cluster):
    said = role(view(cluster.latest().snapshot), cluster.node(WITNESS))
    assert said.text == "witness: it votes, and never becomes master"
