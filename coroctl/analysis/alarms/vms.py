"""Find alarms about VMs: what recovery waits for, and what corolistener could not do. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.analysis.alarms.corolistener import lacks_quorum
from coroctl.catalogue.alarms import reported_fields, reported_row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.model import Snapshot


def about_vms(snapshot: Snapshot, now: float) -> Iterator[Finding]:
    """Yield all alarms about VMs. `now`: seconds since 1970."""
    summary = snapshot.vm_summary
    if summary is None:
        return
    for wait in summary.recovery:
        has_failed = wait.why and wait.code != "boot-grace"
        key = "recovery/operator" if wait.by_hand else "recovery/failed" if has_failed else "recovery"
        left = round(wait.until - now) if wait.until is not None and wait.until > now + 1 else None
        yield found(key, wait.node, waits_for=wait.waits_for, why=wait.why, left=left)
    for nodeid, count in summary.paused:
        node = snapshot.node(nodeid)
        no_quorum = not snapshot.quorate or (node is not None and lacks_quorum(node))
        yield found("machines.paused/no-quorum" if no_quorum else "machines.paused", nodeid, count=count)
    for notice in summary.notices:
        key, about = ("machines.not-placed/retry", None) if notice.unplaced else ("machines.warning", notice.node)
        yield found(key, about, vm=notice.machine, why=notice.text, attempt=next_attempt(notice.retry_s, now))
    # The waits and the notices say more than these.
    said = {("NOT_PLACED", notice.machine) for notice in summary.notices if notice.unplaced}
    for trouble in summary.troubles:
        if (row := reported_row(trouble.code, vms=True)) is None:
            yield found("machines", trouble.node, detail=trouble.text, which=trouble.code.lower().replace("_", "-"))
        elif trouble.code != "NOT_RECOVERED" and (trouble.code, trouble.about) not in said:
            yield found(row.key, trouble.node, **reported_fields(trouble.about))


def next_attempt(retry_s: float | None, now: float) -> str:
    """Say when a VM that could not be started is tried again."""
    if retry_s is None:
        return "the start is retried as soon as a node can take the VM"
    return f"the start is retried in {retry_s - now:.0f} s" if retry_s > now else "the start is being retried"
