"""Decode a file that a person has written in any editor. Not for corosync.conf, which corosync reads as bytes.

So config.toml and fence.conf may have a byte order mark, UTF-16 or UTF-32, bare CRs and no-break spaces.
"""

from __future__ import annotations

import codecs
import re
import unicodedata

_MARKS = (
    (codecs.BOM_UTF32_LE, "UTF-32"),  # before UTF-16, whose mark it begins with
    (codecs.BOM_UTF32_BE, "UTF-32"),
    (codecs.BOM_UTF16_LE, "UTF-16"),
    (codecs.BOM_UTF16_BE, "UTF-16"),
)
_LINE_END = re.compile(r"\r?\r?\n|\r")
_UNDECODED = re.compile("[\udc80-\udcff]")


def wide_encoding(data: bytes) -> str:
    """Return the name of the codec if the bytes are UTF-16 or UTF-32; empty if they are not.

    Without a byte order mark, UTF-16 is recognised by the NULs in its first four characters.
    """
    if marked := next((name for mark, name in _MARKS if data.startswith(mark)), ""):
        return marked
    even, odd = data[0:8:2], data[1:8:2]
    if odd == bytes(4) and 0 not in even:
        return "UTF-16-LE"
    return "UTF-16-BE" if even == bytes(4) and odd and 0 not in odd else ""


def typed_lines(data: bytes) -> list[str]:
    """Return the lines without their ends (LF, CRLF or CR) and byte order marks. See `is_garbled` for bad bytes."""
    wide = wide_encoding(data)
    text = data.decode(wide, "replace").replace("\ufffd", "\udcff") if wide else data.decode("utf-8", "surrogateescape")
    return [line.lstrip("\ufeff") for line in _LINE_END.split(text)]


def is_garbled(text: str) -> bool:
    """Whether this part of `typed_lines` has bytes that could not be decoded."""
    return _UNDECODED.search(text) is not None


def invisible(text: str) -> str:
    """Return the name of the first character that cannot be seen, other than a space; empty if there is none."""
    found = next((one for one in text if not one.isprintable()), None)
    if found is None:
        return ""
    if found == "\t":
        return "a tab"
    name = unicodedata.name(found, "").lower()
    return f"a {name} (U+{ord(found):04X})" if name else f"control characters (U+{ord(found):04X})"
