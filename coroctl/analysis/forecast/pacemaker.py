"""Read the transition that crm_simulate prints, and apply it to the resources that run now.

The text is read because Pacemaker 2.0 has no XML for it. A resource counts as taken over only if a step says so.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.forecast.others import Reaction
from coroctl.analysis.forecast.values import Move
from coroctl.catalogue.forecast import Note

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.analysis.forecast.values import Question, Votes
    from coroctl.model import ManagedResource, Manager, NodeId

_STEP: Final = re.compile(r"\* ([\w-]+)\s+([^\s(]+)\s*\(([^()]*)\)(.*)")
_FENCE: Final = re.compile(r"\* Fence \(\w+\) (\S+)")
_SHUTDOWN_LOCK: Final = re.compile(
    r'<nvpair(?=[^>]*name="shutdown-lock")[^>]*value="(?:true|yes|on|y|1)"', re.IGNORECASE
)
_PROMOTED: Final = ("Promoted", "Master")
_ROLES: Final = (*_PROMOTED, "Unpromoted", "Slave", "Started", "Stopped")
_MOVES: Final = ("Move", "Migrate", "Recover", "Restart")
_VERBS: Final = (*_MOVES, "Start", "Stop", "Promote", "Demote", "Re-promote", "Reload")


class Step(NamedTuple):
    verb: str
    resource: str
    source: str
    target: str
    """The same as `source` if the line names one node."""
    promotes: bool
    """Whether the instance ends in the promoted role."""


def arguments(manager: Manager, question: Question, votes: Votes) -> list[str]:
    """Return the events for crm_simulate. It aborts on a node that Pacemaker does not know."""
    events = [
        f"--node-{'fail' if one.node in question.lost else 'down'}={one.name}"
        for one in manager.nodes
        if one.node in question.gone and one.state != "offline"
    ]
    return events if votes.quorate else [*events, "--quorum=false"]


def reaction(manager: Manager, question: Question, output: str) -> Reaction:
    """Return what Pacemaker does. `output`: the cluster options, then what crm_simulate has printed."""
    _, heading, summary = output.partition("Transition Summary:")
    lines = [line.strip() for line in summary.splitlines() if line.strip()]
    unread = [line for line in lines if not (_step(line) or _FENCE.match(line) or line.startswith("* Shutdown "))]
    if unread or not heading:
        return Reaction(unknowns=(Note("simulation-unread", {"line": "".join(unread[:1])}),))
    steps = [step for line in lines if not re.search(r"\bblocked\)?$", line) and (step := _step(line))]
    ids = {one.name: one.node for one in manager.nodes}
    gone = {name for name, node in ids.items() if node in question.gone}
    # crm_simulate takes a node down without a shutdown, so it misses the locks that one leaves.
    stopped = {name for name in gone if ids[name] in question.stopped}
    locked = stopped if _SHUTDOWN_LOCK.search(output) else set()
    # It also forgets what runs there, and so starts a second copy of what a node in maintenance leaves running.
    kept = {row.name for row in manager.resources if row.state == "unmanaged" and stopped & {*row.nodes}}
    active = (row for row in manager.resources if row.nodes)
    results = [one for row in active for one in _fate(row, [] if row.name in kept else steps, ids, gone, locked)]
    fenced = [Note("fenced-by-pacemaker", {"name": found[1]}) for line in lines if (found := _FENCE.match(line))]
    notes = [one for one in results if isinstance(one, Note)]
    return Reaction(
        tuple(one for one in results if isinstance(one, Move)),
        (*notes, *fenced),
        (Note("actions-succeed"),),
        interrupts=any(note.code in ("promoted", "runs-on-remote") for note in notes),
    )


def _step(line: str) -> Step | None:
    found = _STEP.match(line)
    if found is None or found[1] not in _VERBS:
        return None
    words = [word for word in found[3].split() if word not in ("->", "-", "blocked")]
    nodes, roles = [word for word in words if word not in _ROLES], [word for word in words if word in _ROLES]
    promotes = bool(roles) and roles[-1] in _PROMOTED and found[1] != "Stop"
    return Step(found[1], found[2].partition(":")[0], nodes[0], nodes[-1], promotes) if nodes else None


def _fate(
    row: ManagedResource, steps: list[Step], ids: dict[str, NodeId], gone: set[str], locked: set[str]
) -> Iterator[Move | Note]:
    """Yield what becomes of a resource that is active now."""
    name = re.escape(row.name)
    pattern = rf"{name}-(docker|podman|rkt)-\d+" if row.kind == "bundle" else name
    own = [step for step in steps if re.fullmatch(pattern, step.resource)]
    inside = [step for step in steps if row.kind == "bundle" and re.fullmatch(rf"{name}-\d+", step.target)]
    after = _places([node for node in row.nodes if node not in gone], own)
    source = next((node for node in row.nodes if node not in after), row.nodes[0])
    is_emptied = sum((step.verb == "Stop") - (step.verb == "Start") for step in inside) >= len(row.nodes)
    if not after or is_emptied or {*row.nodes} <= locked:
        code = "shutdown-lock" if {*row.nodes} <= locked else "unmanaged" if row.state == "unmanaged" else "not-placed"
        if row.kind == "fence-device":  # It is usual to ban a device from the node that it fences.
            yield Note("fence-device-stops", {"name": row.name})
        else:
            yield Move(row.name, ids.get(source), None, why=Note(code), kind="resource")
        return
    restarted = [step.target for step in own if step.verb in _MOVES]
    for target in dict.fromkeys([*(node for node in after if node not in row.nodes), *restarted]):
        if target in ids:
            yield Move(row.name, ids.get(target if target in row.nodes else source), ids[target], kind="resource")
        else:
            yield Note("runs-on-remote", {"name": row.name, "host": target})
    demoted = {step.source for step in own if step.verb in ("Stop", "Demote", *_MOVES) and not step.promotes}
    promoted = [step.target for step in (*own, *inside) if step.promotes]
    yield from (Note("promoted", {"name": row.name, "host": host}) for host in promoted)
    if row.promoted and not promoted and not {*row.promoted} - gone - demoted:
        yield Move(row.name, ids.get(row.promoted[0]), None, why=Note("not-promoted"), kind="resource")
    elif len(after) < len(row.nodes) and not promoted and row.kind in ("clone", "promotable", "bundle"):
        yield Note("fewer-instances", {"name": row.name, "left": len(after)})


def _places(places: list[str], steps: list[Step]) -> list[str]:
    """Return where the instances run after the steps."""
    for step in steps:
        if step.verb in ("Stop", *_MOVES) and step.source in places:
            places.remove(step.source)
        if step.verb in ("Start", *_MOVES) or (step.verb == "Promote" and step.target not in places):
            places.append(step.target)
    return places
