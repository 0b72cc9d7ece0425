"""Tell why a VM or a resource was started, where the line of the start does not show it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.reading.facts import AT, Fact
from coroctl.analysis.history.incidents.reading.resources import is_for_lack_of_quorum, name_resource

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import Clue

_HAS_RUN_HERE: Final = ("recovered", "machine-ended", "machine-crashed")
_MAY_HAVE_LEFT: Final = ("machine-migrated", "machine-stopped")
_PLANS_FOR_ACTIVE_RESOURCE: Final = ("Stop", "Restart", "Recover", "Move", "Migrate")
"""Such a plan shows that the resource is active, so an earlier plan to stop it was not carried out."""


def find_repeated_recoveries(facts: Facts) -> set[int]:
    """Return the `id` of each event `recovered` that is only a restart on the node that already had the VM.

    A node records that event at every start under the grant of a recovery, so also after a crash of the guest, or
    after its own reboot.
    """
    repeated = set()
    hosts: dict[object, str] = {}
    for clue in sorted((clue for clue in facts.evidence.clues if clue.recorded), key=AT):
        machine = clue.fields.get("machine")
        is_on_host = hosts.get(machine) == clue.node
        has_left = is_on_host and clue.code in _MAY_HAVE_LEFT
        runs_elsewhere = not is_on_host and clue.code == "machine-started"
        if clue.code == "recovered" and is_on_host:
            repeated.add(id(clue))
        elif clue.code in _HAS_RUN_HERE:
            hosts[machine] = clue.node
        elif has_left or runs_elsewhere or clue.code == "machine-granted":
            hosts.pop(machine, None)
    return repeated


def find_waits_for_quorum(facts: Facts) -> dict[int, float]:
    """Return when Pacemaker last held a resource down for lack of quorum, by the `id` of the start that followed."""
    plans = [clue for clue in facts.evidence.clues if clue.code == "pcmk-action-planned"]
    signs: list[Clue | Fact] = [*plans, *facts.find("resource-started")]
    waiting: dict[str, float] = {}
    found = {}
    for sign in sorted(signs, key=AT):
        if isinstance(sign, Fact):
            if sign.resource in waiting:
                found[id(sign)] = waiting.pop(sign.resource)
        elif is_for_lack_of_quorum(sign):
            waiting[name_resource(sign)] = sign.at
        elif sign.fields.get("action") in _PLANS_FOR_ACTIVE_RESOURCE:
            waiting.pop(name_resource(sign), None)
    return found
