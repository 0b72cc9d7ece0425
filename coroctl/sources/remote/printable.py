"""Make what a host has sent safe to show: control characters become text."""

from __future__ import annotations

from typing import Any, Final

from coroctl.words import plain

STRING_MAX: Final = 4096


def printable(text: str | bytes) -> str:
    """Return the text with its lines and tabs, and all other unprintable characters escaped."""
    text = text.decode(errors="replace") if isinstance(text, bytes) else text
    return "\n".join("\t".join(map(plain, line.split("\t"))) for line in text.split("\n"))


def printable_json(value: Any) -> Any:
    """Return parsed JSON in which each string, keys included, is one printable line of limited length."""
    if isinstance(value, str):
        return plain(value[:STRING_MAX])
    if isinstance(value, dict):
        return {printable_json(key): printable_json(item) for key, item in value.items()}
    return [printable_json(item) for item in value] if isinstance(value, list) else value
