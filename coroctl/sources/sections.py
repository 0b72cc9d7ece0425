"""Split a report of node.sh, or of a script that it includes, into its sections. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

Sections = Mapping[str, bytes]
_HEADER: Final = re.compile(rb"\n@section@ (.*)(?:\n|\Z)")


def sections_in(report: bytes) -> Sections:
    parts = _HEADER.split(report)
    return {name.decode(errors="replace"): data for name, data in zip(parts[1::2], parts[2::2], strict=True)}
