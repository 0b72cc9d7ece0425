"""Times the stops and starts of members that somebody else has asked systemd for. Pure: callers pass the time.

A restart lasts from the first look that sees it until the service's checks pass again. Meanwhile a failed check is no
failure, unless the time is up. Each phase has its limit, and members may wait for each other, so the latest one counts.
What systemd does for `Restart=` begins no restart, or a crash loop would be excused.

Each limit counts from the look that first sees its phase.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.service.start_limit import progress_at

if TYPE_CHECKING:
    from coroctl.conf.cluster import ListenerConf
    from coroctl.daemon.service.systemctl import Unit

STARTS = 2
"""So many starts in a row always get their time, such as one by a package script and one by needrestart."""


class Phase(Enum):
    STOPPING = "is stopping"
    STOPPED = "was stopped"
    QUEUED = "is waiting to start"
    STARTING = "is starting"
    STARTED = "was restarted"


_OVERDUE = {
    Phase.STOPPING: "did not stop",
    Phase.STARTING: "did not start",
    Phase.QUEUED: "did not start",
    Phase.STOPPED: "was stopped, and not started again",
    Phase.STARTED: "was restarted, and did not answer",
}
"""A member in an earlier row is more likely to be the one that the others wait for."""


class Restart(NamedTuple):
    name: str
    phase: Phase
    since: float
    """When the phase began, or last made progress."""
    began: float
    starts: int = 0
    started_at: float = 0

    def limit_s(self, limits: ListenerConf) -> int:
        return limits.service_stop_s if self.phase in (Phase.STOPPING, Phase.STOPPED) else limits.service_start_s


class Restarts:
    def __init__(self) -> None:
        self._members: dict[str, Restart] = {}

    @property
    def awaited(self) -> Restart | None:
        """The restart that the service is waiting for, if there is any."""
        return min(self._members.values(), key=lambda restart: list(_OVERDUE).index(restart.phase), default=None)

    def seen(self, unit: Unit, now: float, *, is_new_run: bool, was_stopped: bool) -> None:
        """Take a member's state. `is_new_run`: it has another invocation ID than at the last look."""
        phase = Phase.STOPPED if was_stopped else _requested_phase(unit, is_new_run=is_new_run)
        restart = self._members.get(unit.Id)
        if restart is None and phase is None:
            return
        is_started = is_new_run and phase is not None
        phase = phase or Phase.STARTED
        restart = restart or Restart(unit.Id, phase, since=now, began=now)
        if is_started or phase is not restart.phase:
            restart = restart._replace(phase=phase, since=now)
        if is_new_run:
            restart = restart._replace(starts=restart.starts + 1, started_at=now)
        if phase is Phase.STARTING and restart.since < (progress := progress_at(unit.StatusText)) <= now:
            restart = restart._replace(since=progress)
        self._members[unit.Id] = restart

    def answered(self, asked_at: float, missing: set[str]) -> list[str]:
        """Take a check that has passed, and return the members whose restart it completes.

        It says nothing about the `missing` members, or about what has happened since it began.
        """
        names = [name for name, restart in self._members.items() if name not in missing and restart.since <= asked_at]
        over = [self._members.pop(name) for name in names]
        return [restart.name for restart in over if restart.phase is Phase.STARTED]

    def overdue(self, now: float, limits: ListenerConf) -> str:
        """Return which limit is exceeded, or an empty text."""
        restarts = self._members.values()
        whole_s = limits.service_stop_s + limits.service_start_s
        for restart in restarts:
            # Each start brings new time, so endless restarts need a limit of their own.
            if restart.starts > STARTS and restart.started_at >= restart.began + whole_s:
                return f"{restart.name} was restarted {restart.starts} times, and did not answer within {whole_s} s"
        awaited = self.awaited
        if awaited is None or any(now < restart.since + restart.limit_s(limits) for restart in restarts):
            return ""
        return f"{awaited.name} {_OVERDUE[awaited.phase]} within {awaited.limit_s(limits)} s"


def _requested_phase(unit: Unit, *, is_new_run: bool) -> Phase | None:
    if unit.Type == "oneshot" and unit.RemainAfterExit == "no":  # a task, which a timer may run at any time
        return None
    if unit.ActiveState == "deactivating":
        return Phase.STOPPING if unit.Job else None
    if unit.ActiveState in {"inactive", "failed"}:
        return Phase.QUEUED if unit.Job else None
    if unit.automatic_restarts or unit.SubState.startswith("auto-restart"):
        return None
    if unit.ActiveState == "activating":
        return Phase.STARTING
    return Phase.STARTED if is_new_run else None
