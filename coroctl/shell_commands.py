"""Build the shell commands that coroctl prints for a person to run. What they write is on disk when they have ended."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING, Final

from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Iterable

EACH: Final = '"$node"'
"""The node within a loop that begins with `loop`."""
SYNC: Final = "sync -f /etc"
"""Ends the steps on a node: systemctl, for one, does not sync the links with which it enables a unit."""


def word(text: str) -> str:
    """Return the text as one word of a command."""
    return plain(shlex.quote(text))


def loop(nodes: Iterable[str]) -> str:
    """Return the beginning of a loop over nodes."""
    return f"for node in {' '.join(map(word, nodes))}; do"


def on(node: str, command: str) -> str:
    """Return the command that runs `command` on another node, whose shell gets it unchanged."""
    remote = command if shlex.join(command.split()) == command else shlex.quote(command)
    return f"ssh root@{node if node is EACH else word(node)} {remote}"


def on_each(nodes: Iterable[str], command: str) -> str:
    return f"{loop(nodes)} {on(EACH, command)}; done"


def install(source: str, target: str, mode: int, *options: str) -> str:
    """Return the command that copies a file on one node. `options` are further ones of install(1)."""
    words = ("install", "-D", *options, "-m", f"{mode:04o}", source, target)
    return f"{' '.join(map(word, words))} && sync -f {word(target)}"


def send(node: str, source: str, target: str, mode: int, *options: str) -> str:
    """Return the command that copies a file from this node to another one."""
    return f"{on(node, install('/dev/stdin', target, mode, *options))} < {word(source)}"
