"""Store an operator's text as a value in corosync.conf, which has no quoting of its own."""

from __future__ import annotations

import re
from typing import Final

from coroctl.words import plain

_UNSAFE: Final = r"""[{}#;"']|%(?=[0-9A-F]{2})|[^ -~]$"""
"""corosync reads a brace as a section, and may drop a last byte beyond ASCII. Lint warns of comments and quotes."""


def to_value(text: str) -> str:
    """Return one printable line with the unsafe characters percent-encoded."""
    return re.sub(_UNSAFE, lambda found: "".join(f"%{byte:02X}" for byte in found[0].encode()), text)


def from_value(value: str) -> str:
    """Return the text. It is safe to print, even if the value was written by hand."""
    return plain(re.sub("(?:%[0-9A-F]{2})+", _decoded, value))


def _decoded(found: re.Match[str]) -> str:
    return bytes.fromhex(found[0].replace("%", "")).decode(errors="replace")
