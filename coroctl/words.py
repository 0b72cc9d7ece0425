"""Make text safe to show: characters that control a terminal or reverse the reading direction are escaped."""

from __future__ import annotations


def plain(text: str) -> str:
    r"""Return the text with every unprintable character escaped, for example ``\x1b`` or ``\u202e``."""
    if text.isprintable():
        return text
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)


def quoted(text: str, limit: int = 60) -> str:
    """Return the text in quotes, shortened to `limit` characters, for use in a message."""
    shown = text if len(text) <= limit else text[: limit - 3] + "..."
    return f"'{plain(shown)}'"
