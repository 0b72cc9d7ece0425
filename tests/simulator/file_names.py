"""Simulated files have real digests, which the wire demands, and short names for the logs."""

from __future__ import annotations

import re
from hashlib import sha256

_SHOWN = re.compile(r"(?<=\d:)[0-9a-f]{8}\b")
"""The part of a digest that `str(identity)` shows."""


class FileNames:
    def __init__(self) -> None:
        self._names: dict[str, str] = {}

    def digest(self, name: str) -> str:
        """Return the digest of the file with that name."""
        digest = sha256(name.encode()).hexdigest()
        self._names[digest[:8]] = name
        return digest

    def readable(self, text: str) -> str:
        """Return the text with names in place of digests."""
        return _SHOWN.sub(lambda found: self._names.get(found[0], found[0]), text)
