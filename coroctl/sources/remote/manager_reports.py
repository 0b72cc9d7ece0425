"""Turn what node.sh reports of Pacemaker into a `Manager`. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.model import Manager, MissingData
from coroctl.sources.managers.pacemaker import status as pacemaker
from coroctl.sources.managers.pacemaker.times import zone_in
from coroctl.sources.managers.proxmox.status import HUNG

if TYPE_CHECKING:
    from coroctl.sources.sections import Sections


def manager_in(sections: Sections) -> Manager | MissingData | None:
    """Return what the report says, or why it cannot be used; None if no cluster manager is in use."""
    try:
        return _pacemaker(sections)
    except Exception as error:  # noqa: BLE001 - whatever a host answers, the console goes on
        return MissingData("manager", str(error) or type(error).__name__)


def silent(name: str) -> Manager:
    """Return what stands for a report that does not arrive."""
    return pacemaker.SILENT if name == "pacemaker" else HUNG


def _pacemaker(sections: Sections) -> Manager | None:
    texts = {name: data.decode(errors="replace").strip() for name, data in sections.items()}
    status, configuration = texts["status"], texts.get("configuration", "")
    zone, health = zone_in(texts.get("zone", "")), texts.get("health", "")
    found = pacemaker.read(status, configuration, zone, health) if "<" in status else None
    if found is None:
        stored = texts.get("stored", "")
        cib = None if stored.endswith("Permission denied") else stored
        return pacemaker.stopped(cib, is_enabled=bool(texts.get("enabled")))
    if max(map(int, texts.get("age", "").split()), default=pacemaker.STARTING_S) < pacemaker.STARTING_S:
        return pacemaker.starting(found)
    return found._replace(shells=tuple(name for name in pacemaker.SHELLS if name in texts.get("shells", "").split()))
