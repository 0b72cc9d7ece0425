"""Alarms about VMs: what recovery waits for, and what corolistener could not do. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from coroctl.alarms.alarm import Alarm, Kind, Severity, which
from coroctl.model import Snapshot, VmNotice, Wait, named

NOT_RECOVERED: Final = "NOT_RECOVERED"
"""Not shown, because the alarms about recovery say more."""
NOT_PLACED: Final = "NOT_PLACED"
ADVICE: Final = {
    "STORE": "look at the disk of /var/lib/corolistener: full, read-only or broken",
    "BEHIND": "look at that node's corolistener and disk: coroctl inventory status",
    "UNOPENED": "bring the nodes with `replication: on` back: coroctl inventory status",
    "COMMAND": "coroctl events says what it was told; virsh list --all there",
    "NOT_PLACED": "coroctl vms says why, and when it is tried again; coroctl vm move NAME NODE tries at once",
    "NOT_STORED": "upgrade corolistener on the master, or store it now: coroctl vm adopt NAME NODE",
    "FENCING": "coroctl fence test; if that node surely has no power: coroctl confirm-dead NODE",
    "NOT_FENCED": "its fence agent switches another host, or lies: look at fence_conf",
}
"""Advice by the code of the daemon's alarm (coroctl.decision.vms.actions.Alarm)."""
_LOOK: Final = "coroctl events says more"


def about_vms(snapshot: Snapshot, now: float) -> Iterator[Alarm]:
    """Yield all alarms about VMs. `now`: seconds since 1970."""
    vm_summary = snapshot.vm_summary
    if vm_summary is None:
        return
    what = "its VMs wait" if vm_summary.managed else "what ran there waits"
    yield from (_waiting(snapshot, wait, now, what) for wait in vm_summary.recovery)
    for node, count in vm_summary.paused:
        name = named(snapshot, node)
        text = f"{count} VM{'s are' if count > 1 else ' is'} paused on {name}"
        todo = f"resume {name}"
        yield Alarm(Severity.WARNING, Kind.VMS, text, todo, node, "paused", "resume")
    yield from (_noticed(snapshot, notice, now) for notice in vm_summary.notices)
    explained = {(NOT_PLACED, notice.machine) for notice in vm_summary.notices if notice.unplaced}
    for trouble in vm_summary.troubles:
        if trouble.code != NOT_RECOVERED and (trouble.code, trouble.about) not in explained:
            text = (
                trouble._replace(about=named(snapshot, trouble.node)).text if trouble.node is not None else trouble.text
            )
            todo = ADVICE.get(trouble.code, _LOOK)
            yield Alarm(Severity.CRITICAL, Kind.VMS, text, todo, trouble.node, which(trouble.code))


def _noticed(snapshot: Snapshot, notice: VmNotice, now: float) -> Alarm:
    """Return the alarm for a notice. The countdown is in the advice, because the text identifies the alarm."""
    if not notice.unplaced:
        name = named(snapshot, notice.node)
        todo = f"correct this on {name}; coroctl vms there lists all warnings"
        return Alarm(
            Severity.WARNING, Kind.VMS, f"{notice.machine} on {name}: {notice.text}", todo, notice.node, "warning"
        )
    todo = f"{next_attempt(notice.retry_s, now)}; coroctl vm move {notice.machine} NODE tries at once"
    text = f"no node could start {notice.machine}: {notice.text}"
    return Alarm(Severity.CRITICAL, Kind.VMS, text, todo, None, which(NOT_PLACED))


def next_attempt(retry_s: float | None, now: float) -> str:
    """Say when a VM that could not be started is tried again."""
    if retry_s is None:
        return "next attempt as soon as a node can take it"
    return f"next attempt in {retry_s - now:.0f} s" if retry_s > now else "next attempt now"


def _waiting(snapshot: Snapshot, wait: Wait, now: float, what: str) -> Alarm:
    """Return an alarm about a wait. It is critical if only an operator can end the wait, or an attempt has failed."""
    name = named(snapshot, wait.node)
    severity = Severity.CRITICAL if wait.by_hand or wait.why else Severity.WARNING
    look = f"make sure that {name} has no power, then: coroctl confirm-dead {name}"
    todo = look if wait.by_hand else f"wait; coroctl fence test {name} asks its agent" if wait.why else "wait"
    text, action = f"{name} is lost, and {what} for {wait.waits_for}{countdown(wait, now)}", ""
    if wait.by_hand:
        reason, action = wait.waits_for.removeprefix("confirm-dead: "), "confirm-dead"
        text = f"{name} is lost; until you confirm that it is off, {what} ({reason})"
    return Alarm(severity, Kind.RECOVERY, f"{text} ({wait.why})" if wait.why else text, todo, wait.node, action=action)


def countdown(wait: Wait, now: float) -> str:
    """Return the remaining time, such as ``, 12 s more``; empty if it is not known."""
    return "" if wait.until is None else f", {max(wait.until - now, 0):.0f} s more"
