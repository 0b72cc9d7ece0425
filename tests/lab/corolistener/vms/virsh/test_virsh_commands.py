"""Whatever was done to a managed VM with virsh: if `check` said OK, the VM survives a power cut as it was.

It returns once, on the disks that it had, and with its configured size and devices. So does a VM of which `check` has
warned, unless the table says that the warning announces the loss.
"""

from __future__ import annotations

import pytest

from coroctl.decision.vms.types import NOTICES_MAX
from coroctl.lab.lifecycle import Wanted
from tests.checker.checker import Checker
from tests.lab.corolistener.cluster import Cluster
from tests.lab.corolistener.vms.virsh.batch import TrialBatch
from tests.lab.corolistener.vms.virsh.table import TRIALS
from tests.lab.corolistener.vms.virsh.verdicts import find_faults, find_violations
from tests.lab.marks import VARIANT
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

VMS_AT_ONCE = 24
LAB = Wanted(listener=True, token_ms=5000, lease_ms=4000, vms=1, fencing="agent")
"""The lab's own VM is not used, but gives the hosts libvirt."""


def split_trials(trials, size):
    return [trials[first : first + size] for first in range(0, len(trials), size)]


# `check` shows only a few warnings of each host, so the rows that cause one have small batches of their own.
BATCHES = [
    *split_trials([trial for trial in TRIALS if not trial.warning], VMS_AT_ONCE),
    *split_trials([trial for trial in TRIALS if trial.warning], NOTICES_MAX),
]


def run_trials(lab, trials):
    with Checker(lab) as checker:
        cluster = Cluster(lab, checker)
        cluster.settle()
        batch = TrialBatch(cluster, trials)
        batch.adopt_vms()
        batch.run_steps()
        batch.cut_power()

        violations = []
        faults = [f"check has warned: {alarm}" for alarm in batch.other_alarms]
        for record in batch.records:
            print(f"{record.name}: check said {record.alarms or 'OK'}; starts: {record.starts}")
            violations += [f"{record.name}: {text}" for text in find_violations(record, batch.host)]
            faults += [f"{record.name}: {text}" for text in find_faults(record)]
        must_hold(not violations, "\n".join((*violations, *faults)))
        assert not faults, "\n".join(faults)
        cluster.finish()


@pytest.mark.slow
def test_vms_return_as_they_were_after_the_commonest_commands(make_lab):
    run_trials(make_lab(LAB), [trial for trial in TRIALS if trial.is_common])


@VARIANT
@pytest.mark.parametrize("trials", BATCHES, ids=lambda trials: f"{trials[0].name}..{trials[-1].name}")
def test_vms_return_as_they_were_after_every_command(make_lab, trials):
    run_trials(make_lab(LAB), trials)
