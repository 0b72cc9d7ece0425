"""What can be selected on the Cluster tab."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

if TYPE_CHECKING:
    from coroctl.analysis.alarms import Alarm, ClusterVerdict
    from coroctl.analysis.vms import VmView
    from coroctl.analysis.workloads import Workload
    from coroctl.model import Node
    from coroctl.model.vms import UnmanagedVm
    from coroctl.tui.presenters.history import Entry
    from coroctl.tui.presenters.log import Logged

Subject: TypeAlias = "ClusterVerdict | Node | Workload | VmView | UnmanagedVm | Alarm | Entry | Logged"
"""A value as it was when it was selected. Whoever shows it looks up its present state."""
