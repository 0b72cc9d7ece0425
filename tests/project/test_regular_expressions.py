"""Regular expressions mean the same on every supported Python."""

from __future__ import annotations

import re
from pathlib import Path

TOP = Path(__file__).parents[2]
POSSESSIVE_GROUP = re.compile(r"(?<!\\)\)(?:[*+?]|\{+[\d,]+\}+)\+")


def test_no_group_has_a_possessive_quantifier():
    """Before 3.11.5, and so on Debian 12, `(?:ab)*+` keeps what a failed repetition has read. Write `(?>(?:ab)*)`."""
    files = [file for folder in ("coroctl", "widgets", "bindings") for file in (TOP / folder).rglob("*.py")]
    files += (TOP / "coroctl").rglob("*.toml")
    assert len(files) > 100
    assert [file for file in files if POSSESSIVE_GROUP.search(file.read_text())] == []
