"""Convert journalctl's JSON about the service into entries, and those into lines of the log. Pure.

A line of the service bears its unit's name, not the one that the program has chosen. So it can be recognised, and
cannot pass for a line of the cluster.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from coroctl.analysis.service_runs import INFO, Entry, Step

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from datetime import tzinfo

_FIELDS: Final = (
    "MESSAGE,MESSAGE_ID,PRIORITY,COMMAND,JOB_TYPE,UNIT,INVOCATION_ID,_PID,_SYSTEMD_UNIT,_SYSTEMD_INVOCATION_ID"
)
AS_JSON: Final = "--quiet", "--output=json", f"--output-fields={_FIELDS}"
SERVICE_LINE: Final = re.compile(
    r"(?:[^|]{1,260}\| )?\d{4}-[\dT:.+-]+ (?P<unit>\S+\.(?:service|target|mount|socket|timer|path|automount|swap))"
    r"\[\d+\]: (?P<text>.*)"
)
_TOO_LONG: Final = "(journalctl --all shows this long message)"
_PROCESS_EXIT: Final = "98e322203f7a4ed290d09fe03c09fe15"
_RELOADS: Final = "ExecReload", "ExecRemount"
"""A unit keeps running if one of these commands fails."""
_STEPS: Final = {
    "d9b373ed55a64feb8242e02dbe79a49c": Step.FAILURE,  # SD_MESSAGE_UNIT_FAILURE_RESULT
    "0e4284a0caca4bfc81c0bb6786972673": Step.SKIP,  # SD_MESSAGE_UNIT_SKIPPED
}
_JOBS: Final = {"start": Step.START, "stop": Step.STOP, "restart": Step.STOP}
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*m")


def entries_of(output: bytes, units: Collection[str]) -> dict[str, Entry]:
    """Return the entries by their cursors, in order. Lines that are no entries are skipped."""
    entries = {}
    for line in output.splitlines():
        with suppress(ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError):
            fields = json.loads(line)
            entries[str(fields["__CURSOR"])] = _entry(fields, units)
    return entries


def _entry(fields: Mapping[str, Any], units: Collection[str]) -> Entry:
    # A program can set the fields without an underscore to anything.
    prefix = "_SYSTEMD_" if fields.get("_SYSTEMD_UNIT") in units else ""
    unit = str(fields[f"{prefix}UNIT"])
    stated = str(fields.get("PRIORITY"))
    priority = int(stated) if stated.isdecimal() else INFO
    pid = int(fields.get("_PID", 0))
    return Entry(
        at=int(fields["__REALTIME_TIMESTAMP"]) / 1e6,
        unit=unit,
        text=_COLOUR.sub("", _message(fields.get("MESSAGE", ""))),
        run=str(fields.get(f"{prefix}INVOCATION_ID", "")),
        step=_step(fields, priority) if pid == 1 and not prefix else None,
        priority=priority,
        pid=pid,
    )


def _message(value: object) -> str:
    if isinstance(value, list) and all(isinstance(byte, int) for byte in value):
        return bytes(value).decode("utf-8", "replace")
    return _TOO_LONG if value is None else str(value)


def _step(fields: Mapping[str, Any], priority: int) -> Step:
    message_id = fields.get("MESSAGE_ID", "")
    if message_id == _PROCESS_EXIT and priority < INFO:  # A clean exit is logged for debugging only.
        return Step.OTHER if fields.get("COMMAND") in _RELOADS else Step.FAILURE
    return _STEPS.get(message_id) or _JOBS.get(fields.get("JOB_TYPE", ""), Step.OTHER)


def as_lines(entry: Entry, zone: tzinfo | None = None) -> bytes:
    """Return the entry as journalctl's short-iso-precise would, but with the time and the unit on each line."""
    when = datetime.fromtimestamp(entry.at, UTC).astimezone(zone).strftime("%Y-%m-%dT%H:%M:%S.%f%z")
    program = entry.unit if entry.step is None else "systemd"
    lines = (f"{when} {program}[{entry.pid}]: {line}\n" for line in entry.text.splitlines())
    return "".join(lines).encode("utf-8", "replace")
