"""Ask the cluster manager on a thread, because it may take long, and hangs while it is frozen."""

from __future__ import annotations

import os
import resource
import threading
import time
from collections.abc import Callable, Sequence
from typing import Final

from coroctl.model import ManagedNode, Manager, MissingData, Snapshot
from coroctl.sources.managers.pacemaker.losses import ONLY_WATCHDOG, Examiner

ANSWER_S: Final = 1.2
"""How long an answer may take."""
REPORT_S: Final = 0.2
"""How much of that is left for the report that a program did not answer."""
AGAIN_S: Final = 5.0
"""How long an answer is used. A question to Pacemaker takes 0.15 s, and one to Proxmox VE reads a few small files."""
EXAMINE_S: Final = 8.0
"""How long after its question a command waits for losses. Monitoring systems commonly give a plugin 10 s."""
CONFIGURATION_S: Final = 4.0
"""How much longer Pacemaker may take once crm_mon has answered, which shows that it is not frozen."""
PROXMOX_S: Final = 3.0
"""How long Proxmox VE's answer waits for Ceph and the guests' files. That, too, comes out of `CONFIGURATION_S`."""
_GAP: Final = "manager"
_SIGNS: Final = ("/usr/bin/pvecm", "/usr/sbin/crm_mon")
"""Without any of these no cluster manager is installed."""
_Answer = Manager | MissingData | None


def _ask(deadline: float) -> _Answer:
    from coroctl.sources.managers.pacemaker import status as pacemaker
    from coroctl.sources.managers.proxmox import local

    proxmox = local.THIS_NODE.read(PROXMOX_S)
    return proxmox or pacemaker.ask(deadline - time.monotonic(), more_s=CONFIGURATION_S)


def _simulate(events: Sequence[str]) -> str:
    from coroctl.sources.managers.pacemaker.simulation import simulate_here

    return simulate_here(events)


def fitted(manager: Manager | None, snapshot: Snapshot) -> Manager | None:
    """Return the manager with corosync's IDs for the nodes that it knows only by name. Pure."""
    if manager is None or (snapshot.is_for_corolistener and "unreadable" in dict(manager.problems)):
        return None  # Pacemaker is installed, neither runs nor is enabled, and corolistener does its job.
    if ONLY_WATCHDOG in manager.facts and snapshot.quorum is not None and "2Node" in snapshot.quorum.flags:
        unfenced = (("fence-missing", one.name) for one in manager.nodes)  # Without a disk, sbd resets the survivor.
        manager = manager._replace(problems=tuple(dict.fromkeys((*manager.problems, *unfenced))))
    taken = {one.node for one in manager.nodes}
    ids = {node.name: node.nodeid for node in snapshot.nodes if node.nodeid not in taken}
    matched = (ManagedNode(ids[one.name], one.name, one.state) for one in manager.other_nodes if one.name in ids)
    others = tuple(one for one in manager.other_nodes if one.name not in ids)
    return manager._replace(nodes=(*manager.nodes, *matched), other_nodes=others)


class ManagerReader:
    """The last answer of the cluster manager, which `add_to` renews in the background."""

    def __init__(self, ask: Callable[[float], _Answer] = _ask, *, examines: bool = True) -> None:
        """`ask`: returns the answer; a program that is silent until the deadline (time.monotonic) is an answer, too."""
        self._ask = ask
        # node.sh forbids ``status`` to write files, as a simulation must. The console then runs that itself.
        self._examiner = Examiner() if examines and resource.getrlimit(resource.RLIMIT_FSIZE)[0] else None
        self._more_s = CONFIGURATION_S if ask is _ask and any(map(os.path.exists, _SIGNS)) else 0
        self._answer: _Answer = None
        self._asked_at = float("-inf")
        self._thread: threading.Thread | None = None

    def begin(self) -> None:
        """Ask, unless an answer is still awaited or new enough."""
        if self._is_asking() or time.monotonic() - self._asked_at < AGAIN_S:
            return
        self._asked_at = time.monotonic()
        if self._ask is _ask and not any(map(os.path.exists, _SIGNS)):
            self._answer = None  # No thread, which a busy host could make late.
            return
        self._thread = threading.Thread(target=self._run, name="asks the cluster manager", daemon=True)
        self._thread.start()

    def add_to(self, snapshot: Snapshot, *, wait: bool = False, timeout_s: float | None = None) -> Snapshot:
        """Return the snapshot with the last answer, or with the reason why there is none.

        `wait`: for a new answer, and for its losses until `timeout_s` after the question.
        """
        self.begin()
        limit_s = ANSWER_S + (self._more_s if wait or self._answer else 0)
        if wait and self._thread is not None:
            self._thread.join(max(self._asked_at + limit_s - time.monotonic(), 0))
        answer = self._answer
        if self._is_asking() and (wait or time.monotonic() - self._asked_at >= limit_s):
            answer = MissingData(_GAP, f"the cluster manager did not answer in {limit_s:g} s")
        gaps = tuple(gap for gap in snapshot.gaps if gap.what != _GAP)
        if isinstance(answer, MissingData):
            return snapshot._replace(manager=None, gaps=(*gaps, answer))
        left_s = self._asked_at + (timeout_s or EXAMINE_S) - time.monotonic()
        return snapshot._replace(manager=self._examined(fitted(answer, snapshot), left_s if wait else 0), gaps=gaps)

    def _examined(self, manager: Manager | None, wait_s: float) -> Manager | None:
        if manager is None or self._examiner is None:
            return manager
        if wait_s > 0:
            self._examiner.add_to(manager, _simulate)
            self._examiner.wait(wait_s)
        return self._examiner.add_to(manager, _simulate)

    def _is_asking(self) -> bool:
        return self._thread is not None and self._thread.is_alive()

    def _run(self) -> None:
        try:
            self._answer = self._ask(self._asked_at + ANSWER_S - REPORT_S)
        except Exception as error:  # noqa: BLE001 - whatever a foreign program answers, the console goes on
            self._answer = MissingData(_GAP, str(error) or type(error).__name__)
