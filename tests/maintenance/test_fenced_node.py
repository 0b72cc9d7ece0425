"""A node whose storage port was closed during its maintenance."""

import pytest

from coroctl.control.maintenance.steps import Situation, Stopped, come_back
from coroctl.model import Maintenance, Stage
from tests.alarms.build import TWO, WELL, changed


def test_the_end_of_the_maintenance_does_not_resume_it():
    snapshot = changed(TWO, WELL, maintenance=Maintenance(Stage.RETURNING, 1), storage_fenced=True)
    with pytest.raises(Stopped, match="open it and resume the node"):
        come_back(
            Situation(snapshot, None),
            TWO,
            lambda _snapshot, _node: "",
            may_restart=False,
            with_vms=False,
            gives_up=bool,
        )
