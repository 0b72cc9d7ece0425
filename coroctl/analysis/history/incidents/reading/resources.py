"""Tell which of the resources in Pacemaker's logs are services that run on one node at a time."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.moves.move import is_single

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import Clue
    from coroctl.model import ManagedResource

_USUAL_DEVICE_NAME: Final = re.compile(
    r"(?i)fenc(?:e|ing)|stonith|(?<![a-z])(?:ipmi|ilo|i?drac|bmc|sbd|pdu|apc|st)(?![a-z])"
)


def name_resource(clue: Clue) -> str:
    """Return the resource that a line of Pacemaker names, without the number of a clone's instance."""
    return str(clue.fields.get("resource", "")).partition(":")[0]


def shows_running(clue: Clue) -> bool:
    """Whether a line is the result of an action that leaves a resource running on a node."""
    if clue.code == "pcmk-probe":
        return str(clue.fields.get("result")).lower() == "ok"
    return clue.code == "pcmk-action-done" and clue.fields.get("action") in ("start", "migrate_from", "monitor")


def is_for_lack_of_quorum(clue: Clue) -> bool:
    """Whether a line is a plan that stops a resource, or blocks its start, because there is no quorum."""
    reason = clue.fields.get("reason", "")
    return clue.code == "pcmk-action-planned" and ("no quorum" in reason or "quorum freeze" in reason)


class Resources:
    """What is known of the resources: from the logs and, on a running cluster, from their present configuration."""

    def __init__(self, facts: Facts, present: Sequence[ManagedResource]) -> None:
        self.present = {resource.name: resource for resource in present}
        self.clues = sorted(
            (clue for clue in facts.evidence.clues if clue.code.startswith("pcmk-")), key=lambda clue: clue.at
        )
        """Pacemaker's lines, by time."""
        self._devices = {resource.name for resource in present if resource.agent.startswith("stonith:")}
        self._single = {resource.name for resource in present if is_single(resource)}
        for clue in self.clues:
            if "device" in clue.fields:
                self._devices.add(clue.fields["device"])
            elif clue.fields.get("class") == "stonith":
                self._devices.add(name_resource(clue))
            elif clue.code == "pcmk-action-planned" and ":" not in clue.fields.get("resource", ":"):
                self._single.add(name_resource(clue))

    def is_fence_device(self, name: str) -> bool:
        """Whether it is one, which serves no client and holds no data. Most lines do not give a resource's class."""
        if name in self._devices:
            return True
        return name not in self.present and _USUAL_DEVICE_NAME.search(name) is not None

    def is_single_service(self, name: str) -> bool:
        return name in self._single and not self.is_fence_device(name)
