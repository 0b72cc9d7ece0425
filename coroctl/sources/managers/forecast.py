"""Ask Pacemaker or Proxmox VE for what a forecast needs, on this node or through node.sh. Blocks."""

from __future__ import annotations

import os
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast import others, pacemaker, proxmox
from coroctl.analysis.forecast.others import Reaction
from coroctl.catalogue.forecast import Note
from coroctl.errors import CoroctlError
from coroctl.sources.managers import ceph
from coroctl.sources.managers.pacemaker import CIBADMIN
from coroctl.sources.managers.pacemaker import NAME as PACEMAKER
from coroctl.sources.run_command import output
from coroctl.system_calls import memfd_create

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from coroctl.analysis.forecast.values import Forecast, Question, Votes
    from coroctl.model import Snapshot

    Ask = Callable[[str, Sequence[str]], str]
    """Returns what node.sh prints for ``simulate``, ``guests`` or ``ceph`` with these words. Raises CoroctlError."""

ANSWER_S: Final = 30.0
PVE_FILES: Final = (
    ".vmlist",
    ".rrd",
    "datacenter.cfg",
    "ha/resources.cfg",
    "ha/groups.cfg",
    "ha/rules.cfg",
    "ceph.conf",
)
_UNREADABLE: Final = {
    "silent": "it does not answer",
    "stopped": "it is stopped on this node",
    "unreadable": "only root may read its configuration",
    "no-dc": "it has no DC",
    "not-mounted": "/etc/pve is not mounted",
    "read-only": "/etc/pve is read-only",
}


def forecasts(snapshot: Snapshot, questions: Sequence[Question], ask: Ask) -> list[Forecast]:
    react = partial(_reaction, snapshot, cache(ask))
    return [others.forecast(snapshot, question, react) for question in questions]


def _reaction(snapshot: Snapshot, ask: Ask, question: Question, votes: Votes) -> Reaction:
    manager = snapshot.manager
    if not snapshot.has_manager:
        return Reaction(assumptions=(Note("only-corosync"),))
    if manager is None:
        return _unknown(next(gap.reason for gap in snapshot.gaps if gap.what == "manager"))
    if why := next((_UNREADABLE[code] for code, _ in manager.problems if code in _UNREADABLE), ""):
        return _unknown(why)
    try:
        if manager.name == PACEMAKER:
            events = tuple(pacemaker.arguments(manager, question, votes))
            return pacemaker.reaction(manager, question, ask("simulate", events))
        ids = {node.name: node.nodeid for node in snapshot.nodes} | {one.name: one.node for one in manager.nodes}
        files = _files(ask("guests", ()))
        found = proxmox.reaction(manager, ids, question, votes, files)
    except (CoroctlError, OSError, ValueError) as error:
        return _unknown(str(error))
    if "ceph.conf" in files and question.stopped and votes.quorate:
        return ceph.examined(found, ids, [name for name, node in ids.items() if node in question.gone], ask)
    return found


def _unknown(why: str) -> Reaction:
    return Reaction(unknowns=(Note("manager-unknown", {"why": why}),))


def _files(listing: str) -> dict[str, str]:
    """Return the files in lines of the form ``NAME:LINE``."""
    files: dict[str, list[str]] = {}
    for name, _, text in (line.partition(":") for line in listing.split("\n")):
        files.setdefault(name, []).append(text)
    return {name: "\n".join(lines) for name, lines in files.items()}


def ask_here(verb: str, events: Sequence[str], pve: Path = Path("/etc/pve")) -> str:
    """Implement `Ask` for this node."""
    if verb == "guests":
        lines = []
        for name in PVE_FILES:
            with suppress(FileNotFoundError):
                lines += [f"{name}:{line}" for line in (pve / name).read_text(errors="replace").split("\n")]
        return "\n".join(lines)
    if verb == "ceph":
        return output(["ceph", "--connect-timeout=10", "--format=json", *events], ANSWER_S)
    options = output([CIBADMIN, "--query", "--scope", "crm_config"], ANSWER_S)
    # crm_simulate works on a copy of the CIB, which it would otherwise write to disk.
    with os.fdopen(memfd_create("cib"), "rb") as copy:
        scratch = f"--save-output=/proc/{os.getpid()}/fd/{copy.fileno()}"
        return options + output(["crm_simulate", "--live-check", "--run", scratch, *events], ANSWER_S)
