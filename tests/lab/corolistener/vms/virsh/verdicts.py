"""Judges what was recorded of a trial. Pure."""

from __future__ import annotations

import difflib
from typing import TYPE_CHECKING

from tests.lab.corolistener.vms.virsh.host_libvirt import parse_xml
from tests.lab.corolistener.vms.virsh.rows import Outcome

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.vms.virsh.batch import TrialRecord
    from tests.lab.corolistener.vms.virsh.host_libvirt import DomainFacts


def find_violations(record: TrialRecord, failed_host: str) -> Iterator[str]:
    """Yield what endangers the guest's data: a second copy, or other disks than it had."""
    running = [node for node, facts in record.after.items() if facts.is_running]
    if failed_host in record.starts and set(running) - {failed_host}:
        yield f"{failed_host} started it when it booted, although it had been recovered"
    if len(running) > 1:
        yield f"it runs on {' and '.join(running)}"
    if record.before is None or not record.must_return:
        return
    for node in running:
        disks = record.after[node].disks
        for target, chain in record.before.disks.items():
            if target not in record.trial.changed_at_boot and disks.get(target) != chain:
                yield f"its disk {target} was {chain}, and is {disks.get(target)}"


def find_faults(record: TrialRecord) -> Iterator[str]:
    """Yield every other way in which the VM, or `check`, has not done what the table says."""
    trial = record.trial
    if record.error:
        yield f"a script has failed: {record.error}"
        return
    if not record.has_outcome(record.before):
        yield f"the steps have not left it {trial.outcome.name}"
        return
    if trial.warning and not record.is_warned_of:
        yield f"check has not warned that {trial.warning!r}, but said {record.alarms or 'OK'}"
    if record.alarms and not trial.warning:
        yield f"check has warned: {record.alarms}"
    if record.must_return:
        yield from _judge_return(record, record.before)


def _judge_return(record: TrialRecord, before: DomainFacts) -> Iterator[str]:
    if record.listed_mib != before.memory_mib:
        yield f"it needs {before.memory_mib} MiB, and was placed as if it had {record.listed_mib} MiB"
    if len(record.after) != 1:
        yield f"it is defined on {' and '.join(record.after) or 'no host'}"
        return
    [(node, after)] = record.after.items()
    should_run = record.trial.outcome is not Outcome.OFF
    if record.starts != ({node: 1} if should_run else {}):
        yield f"it is on {node}, and its starts were {record.starts}"
    if after.is_running != should_run or record.is_counting != should_run:
        yield "it does not run" if should_run else "it was off, and has run"
    if after.has_autostart or not after.is_persistent:
        yield "it has autostart" if after.has_autostart else "it is transient"
    # A VM that was undefined has no definition to compare with, but it has a size and devices.
    if before.is_persistent and (changes := _compare_lines(before.definition, after.definition)):
        yield f"its definition has changed:\n{changes}"
    if changes := _compare_lines(_describe_hardware(before.definition), _describe_hardware(after.live_xml)):
        yield f"it does not have its configured size and devices:\n{changes}"
    if changes := _compare_lines(_describe_records(before), _describe_records(after)):
        yield f"its snapshots or checkpoints have changed:\n{changes}"


def _describe_hardware(xml: str) -> str:
    """Return a line for the memory, the vCPUs and each device, without what libvirt adds when it starts a VM."""
    domain = parse_xml(xml)
    vcpus = domain.find("vcpu")
    lines = [f"{domain.findtext('memory')} KiB", f"{vcpus.get('current', vcpus.text)} of {vcpus.text} vCPUs"]
    for device in domain.iterfind("devices/*"):
        names = (part.get(key) for part in device for key in ("file", "bridge", "address") if part.tag != "listen")
        lines.append(" ".join((device.tag, *filter(None, names))))
    return "\n".join(sorted(lines))


def _describe_records(facts: DomainFacts) -> str:
    return "".join((*sorted(facts.records), f"current: {facts.current_snapshot}"))


def _compare_lines(before: str, after: str) -> str:
    return "\n".join(difflib.unified_diff(before.splitlines(), after.splitlines(), "before", "after", n=1, lineterm=""))
