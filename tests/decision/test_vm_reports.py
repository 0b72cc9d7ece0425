"""A heartbeat has room for only some of an owner's reports, so their order matters."""

from __future__ import annotations

from coroctl.decision.vms import core
from coroctl.decision.vms.events import Input, Tick
from coroctl.decision.vms.inventory import Inventory
from coroctl.decision.vms.node.reports import reports
from coroctl.decision.vms.state import VmStepContext
from coroctl.decision.vms.types import REPORTS_MAX, Domain, Position, Seen
from tests.decision.build_estate import ME, TWO, Holder, managed_vm


def test_the_first_report_after_a_recovery_comes_before_changed_sizes():
    """A cold move waits for that report, and a master with release 0.3.0 never takes those of a size."""
    resized = [managed_vm(f"vm{number}", ME) for number in range(REPORTS_MAX)]
    recovered = managed_vm("web", ME)._replace(seen_on=TWO)
    vms = {vm.name: vm for vm in (*resized, recovered)}
    domains = {name: Domain(name, vm.uuid, Seen.RUNNING, memory_mib=vm.memory_mib + 1) for name, vm in vms.items()}
    state = core.boot(core.Start(ME, Inventory(Position(4, 7), vms)))
    state = state._replace(local=state.local._replace(domains=domains))
    sent = reports(VmStepContext(state, Input(0, 0, Holder().facts(), Tick())))
    assert (len(sent), sent[0].name) == (REPORTS_MAX, "web")
