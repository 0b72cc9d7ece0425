"""Complete the master's sentences about VMs. It knows no node names, and its answers have little room.

Only the fixed beginning and end of a sentence are matched, because a path or libvirt's message may contain any words.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from coroctl.decision.vms.types import NOT_DEFINED
from coroctl.model import NodeId
from coroctl.model.nodes import unnamed
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Mapping

_BEGINNING = re.compile(r"\A((?:its start failed|it could not be defined|it is defined) on )node (\d+(?:, \d+)*)")
_END = re.compile(r"(\.tar\.gz on )node (\d+)\Z")


def with_names(sentence: str, names: Mapping[NodeId, str]) -> str:
    """Replace the node IDs at the beginning of a sentence with names."""
    return _named(_BEGINNING, sentence, names)


def of_forget(remark: str, names: Mapping[NodeId, str]) -> str:
    """Return the answer about a forgotten VM with names and, if only the file remains, how to use it."""
    named = with_names(_named(_END, remark, names), names)
    if not remark.startswith(NOT_DEFINED):
        return named
    return f"{named}. To get the VM back, unpack that file with tar -xf, and run virsh define domain.xml"


def _named(pattern: re.Pattern[str], sentence: str, names: Mapping[NodeId, str]) -> str:
    def replacement(found: re.Match[str]) -> str:
        nodes = (NodeId(int(number)) for number in found[2].split(", "))
        return found[1] + listed(names.get(node) or unnamed(node) for node in nodes)

    return pattern.sub(replacement, sentence)
