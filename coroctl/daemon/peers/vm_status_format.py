"""Fits a VmStatus into the fields that protocol version 3 has, in a way that earlier releases decode and ignore.

`Report.redefined` and notices have no field. They use positions of epoch 0, which no operation has: an earlier release
takes the first for the failure of a migration that nobody asked for, and a notice for a report of an outdated grant.
"""

from __future__ import annotations

from typing import Any

from coroctl.daemon.peers.codec import Codec, Record, WireError
from coroctl.decision.vms.types import NOTHING, Notice, Position, Report, Seen, VmStatus

REDEFINED = Position(0, 1)
"""In the place of `stayed`."""
WARNING, UNPLACED = Position(0, 1), Position(0, 2)
"""In the place of `grant`. Then `stayed` is (0, `Notice.retry_s`)."""
Row = tuple[str, Position, Seen, bool, Position, str]


class VmStatusFormat:
    """Codec for VmStatus. `fields` has a codec for each field on the wire; that for `reports` takes rows."""

    def __init__(self, **fields: Codec[Any]) -> None:
        self._names = tuple(fields)
        self._record: Record[tuple[Any, ...]] = Record(tuple, **fields)

    def write(self, value: VmStatus) -> bytes:
        rows = (*map(_report_row, value.reports), *map(_notice_row, value.notices))
        return self._record.write(tuple(rows if name == "reports" else getattr(value, name) for name in self._names))

    def read(self, data: bytes, at: int) -> tuple[VmStatus, int]:
        values, end = self._record.read(data, at)
        fields = dict(zip(self._names, values, strict=True))
        rows = fields.pop("reports")
        found = [_read_row(row) for row in rows]
        reports = tuple(one for one in found if isinstance(one, Report))
        notices = tuple(one for one in found if isinstance(one, Notice))
        if (*map(_report_row, reports), *map(_notice_row, notices)) != rows:
            raise WireError("reports", "the notices are not in canonical form")
        return VmStatus(**fields, reports=reports, notices=notices), end


def _report_row(one: Report) -> Row:
    return one.name, one.grant, one.seen, one.given_up, REDEFINED if one.redefined else one.stayed, one.why


def _notice_row(one: Notice) -> Row:
    return one.name, UNPLACED if one.unplaced else WARNING, Seen.UNKNOWN, False, Position(0, one.retry_s), one.text


def _read_row(row: Row) -> Report | Notice:
    name, grant, seen, given_up, stayed, why = row
    if grant in (WARNING, UNPLACED):
        return Notice(name, why, grant == UNPLACED, stayed.seq)
    redefined = stayed == REDEFINED
    return Report(name, grant, seen, given_up, NOTHING if redefined else stayed, why, redefined)
