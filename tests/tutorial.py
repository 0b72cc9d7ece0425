"""Reads the steps of tutorial.md, by-hand.md and samba.md: where each block of commands runs, and its output."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

PAGE = Path(__file__).parents[1] / "docs/guide/tutorial.md"
BY_HAND = PAGE.with_name("by-hand.md")
SAMBA = PAGE.with_name("samba.md")
NODES = ("node1", "node2", "node3")
WORKSTATION = "your workstation"
CLIENT = "a client"
_STEP = re.compile(
    r"^\*\*Power on (?P<power>\w+)\.\*\*$"
    r"|^\*\*On (?P<where>[\w ]+):\*\*\n\n```sh\n(?P<script>.*?)^```\n(?:\n```text\n(?P<output>.*?)^```$)?",
    re.MULTILINE | re.DOTALL,
)


class Commands(NamedTuple):
    hosts: tuple[str, ...]
    script: str
    output: str


class PowerOn(NamedTuple):
    node: str


def steps(text: str) -> list[Commands | PowerOn]:
    return [
        PowerOn(step["power"])
        if step["power"]
        else Commands(_parse_hosts(step["where"]), step["script"], step["output"] or "")
        for step in _STEP.finditer(text)
    ]


def _parse_hosts(where: str) -> tuple[str, ...]:
    return NODES if where == "every node" else tuple(where.split(" and "))


def shows(printed: str, expected: str) -> bool:
    """Return True if the expected lines are consecutive whole lines of the output. ``...`` stands for any text."""
    parts = (re.escape(part) for part in _squeezed(expected).split("..."))
    return re.search(rf"(?ms)^{'.*'.join(parts)}$", _squeezed(printed)) is not None


def _squeezed(text: str) -> str:
    return "\n".join(" ".join(line.split()) for line in text.strip().splitlines())
