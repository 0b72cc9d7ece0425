"""Read and write the value of a node's key `maintenance`, such as ``out since=7.42 rolling``.

The first word is the stage. ``since=`` is the VM inventory's position when the maintenance began. With ``maintenance
--all``, the record also has ``rolling``, and ``boot=`` identifies the boot in which the command was started.
"""

from __future__ import annotations

import re
from typing import Final

from coroctl.model import Maintenance, Stage

OFF: Final = "off"
_FORM: Final = (
    r"(queued|out|command|returning)(?: since=([0-9]{1,20}(?:\.[0-9]{1,20}){1,2}))?"
    r"(?: boot=([0-9a-f]{1,32}))?( rolling)?"
)


def record_of(value: str) -> Maintenance | None:
    """Return the record; None if the value is `OFF`, or makes no sense."""
    found = re.fullmatch(_FORM, value) if value else None
    if found is None:
        return None
    stage, since, boot, rolling = found.groups("")
    return Maintenance(Stage(stage), since, boot, bool(rolling) or stage == Stage.QUEUED.value)


def value_of(record: Maintenance | None) -> str:
    if record is None:
        return OFF
    words = (record.since and f"since={record.since}", record.boot and f"boot={record.boot}")
    rolling = "rolling" if record.rolling and record.stage is not Stage.QUEUED else ""
    return " ".join(filter(None, (record.stage.value, *words, rolling)))
