"""Finds out from a fence agent's metadata whether its `off` and `status` can prove that a node is fenced.

A program is asked for `action=metadata` only if it contains the text `<actions>` or uses the fence-agents Python
library. So a wrapper script is not asked, and hides the agent that it calls.
"""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING
from xml.etree import ElementTree as ET

from coroctl.daemon.programs.outside_program import run

if TYPE_CHECKING:
    from pathlib import Path

_KNOWS_METADATA = re.compile(rb"<actions>|from fencing import|import fencing")
"""A program without these words is never asked: a home-made agent may take every action but `status` for `off`.

The word "metadata" would not do: any script for a cloud or for Kubernetes has it."""
_ACTIONS = re.compile(r"<actions>.*</actions>", re.DOTALL)
"""Only the end of an agent's output is kept, and the actions come last."""
_YES = ("1", "true")

_metadata: dict[tuple[Path, int, int], str] = {}
"""By program, inode and time of its last change, so that a fence need not wait for the question."""


async def objection(agent: Path, timeout_s: int, *, storage: bool = False) -> str:
    """Return why the agent cannot prove a fence; empty if it can, or has no metadata. It is given no parameters.

    `storage`: the operator accepts that the agent only cuts the node off from its disks.
    """
    try:
        status = await asyncio.to_thread(agent.stat)
        key = agent, status.st_ino, status.st_ctime_ns
        if key not in _metadata and not _KNOWS_METADATA.search(await asyncio.to_thread(agent.read_bytes)):
            _metadata[key] = ""
    except OSError as error:
        return f"{agent}: {error.strerror}"
    if key not in _metadata:
        said = await run(agent, timeout_s, "Metadata of a fence agent", given=b"action=metadata\n")
        if said.code is None:
            return f"{agent.name} did not print its metadata: {' '.join(said.text.split())}"
        if said.code != 0:  # the cause may pass, such as a Python module that is being upgraded
            return objection_in(said.text, agent.name, storage=storage)
        _metadata[key] = said.text
    return objection_in(_metadata[key], agent.name, storage=storage)


def objection_in(metadata: str, name: str, *, storage: bool) -> str:
    """Return why an agent with this metadata is unusable; empty if it is usable, or lists no actions."""
    found = _ACTIONS.search(metadata)
    try:
        listed = ET.fromstring(found[0]) if found else None  # noqa: S314  (the output of a program that only root can change)
    except ET.ParseError:
        return f"the metadata of {name} is not valid XML"
    if listed is None:
        return ""
    actions = {one.get("name"): one for one in listed.iter("action")}
    on = actions["on"].attrib if "on" in actions else {}
    if on.get("on_target") in _YES:
        return f"{name} needs unfencing on the node itself, and reports off without it; use another agent"
    if on.get("automatic") in _YES and not storage:
        return (
            f"{name} needs unfencing and leaves the node running; if it cuts off all shared disks, set cuts = storage"
        )
    if missing := [action for action in ("off", "status") if action not in actions]:
        return f"{name} has no {' and no '.join(missing)} action, so it cannot prove that a node is off"
    return ""
