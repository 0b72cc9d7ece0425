"""Calls the program of `replica_position`, and interprets its exit code and its last line (replication.md)."""

from __future__ import annotations

import re
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.catalogue.alarms import database
from coroctl.daemon.programs import hooks, outside_program
from coroctl.daemon.worker_thread import on_thread
from coroctl.decision.replicas.types import DataPosition

if TYPE_CHECKING:
    from collections.abc import Mapping

NO_COPY = 3
LONE_COMMITS = "LONE_COMMITS"
"""The only finding of a `status` that fails."""
STATUS_S = 10.0
POSITION_UNIT = "corolistener-replica-position"
"""One name for all calls of `position`, so that systemd lets none overlap, also across a restart of the daemon."""
_POSITION = re.compile(r"([0-9]{1,19})\s+([0-9]{1,19})")
_FINDING = re.compile(r"^finding ([a-z-]+): (.+)$", re.MULTILINE)


class Result(NamedTuple):
    position: DataPosition | None = None
    no_copy: bool = False
    why: str = ""
    """Why there is no position."""
    findings: tuple[tuple[str, str], ...] = ()
    """The code and the detail of each warning that the program raises."""


async def position(program: str, term: int, timeout_s: float, environment: Mapping[str, str]) -> Result:
    return await _call(Path(program), ("position", str(term)), timeout_s, environment, POSITION_UNIT)


async def status(program: str, environment: Mapping[str, str]) -> Result:
    return await _call(Path(program), ("status",), STATUS_S, environment, "")


async def _call(
    program: Path, arguments: tuple[str, ...], timeout_s: float, environment: Mapping[str, str], unit: str
) -> Result:
    if problem := await on_thread("replica_position", partial(hooks.objection, program)):
        return Result(why=f"replica_position cannot be run: {problem}")
    description = f"replica_position {' '.join(arguments)}"
    return result_of(
        await outside_program.run(
            program, timeout_s, description, unit=unit, arguments=arguments, environment=environment, quiet=not unit
        )
    )


def result_of(said: outside_program.Said) -> Result:
    line = said.text.rpartition("\n")[2].strip()
    if said.code != 0:
        ending = "killed by a signal" if said.code is None else f"exit code {said.code}"
        held = tuple(one for one in _findings(said.text) if one[0] == LONE_COMMITS)
        return Result(no_copy=said.code == NO_COPY, why=line or ending, findings=held)
    found = _POSITION.fullmatch(line)
    if found is None or max(int(found[1]), int(found[2])) >= 1 << 63:
        return Result(why=f"expected DATA_TERM OFFSET as the last line, got {line[:80]!r}")
    return Result(DataPosition(int(found[1]), int(found[2])), findings=_findings(said.text))


def _findings(text: str) -> tuple[tuple[str, str], ...]:
    found: dict[str, list[str]] = {}
    for kind, detail in _FINDING.findall(text):
        if any(row.key == f"database.{kind}" for row in database.ROWS):
            found.setdefault(kind.upper().replace("-", "_"), []).append(detail)
    return tuple((code, "; ".join(details)) for code, details in found.items())
