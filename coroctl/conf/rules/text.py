"""Check bytes and lines that corosync reads differently than a person does."""

from __future__ import annotations

import re
from collections.abc import Iterator

from coroctl.conf.lint_input import Remark, Subject, error, rule, warning
from coroctl.conf.scanner import BOM, Kind, decode, encode
from coroctl.words import quoted

_NOT_PLAIN = re.compile(rb"[^\t\n -~]")


@rule("empty")
def _empty(subject: Subject) -> Iterator[Remark]:
    """Measured on corosync 3.1.7: "No interfaces defined", exit 8."""
    if not any(line.kind is not Kind.IGNORED for line in subject.lines):
        yield error(0, "the file has no settings; corosync does not start on it")


@rule("bom")
def _bom(subject: Subject) -> Iterator[Remark]:
    """corosync reads a BOM as part of the first name, and reports CS_ERR_NAME_TOO_LONG."""
    if subject.data.startswith(encode(BOM)):
        yield error(1, "the file starts with a byte order mark (BOM)", "save it as UTF-8 without BOM")


@rule("crlf")
def _crlf(subject: Subject) -> Iterator[Remark]:
    """Warn of CRLF. corosync accepts it, but a line has fewer bytes left of its 510, and diffs show every line."""
    for line in subject.lines:
        if line.raw.endswith(b"\r\n"):
            yield warning(line.number, "lines end in CRLF; corosync accepts that", "dos2unix removes it")
            return


@rule("nul")
def _nul(subject: Subject) -> Iterator[Remark]:
    """Report NUL bytes: corosync ignores a line that starts with one; in the last line a NUL ends the value."""
    for line in subject.lines:
        if b"\0" in line.raw:
            yield error(line.number, "the line has a NUL byte; corosync ignores what follows it in the line")


@rule("control-character")
def _control(subject: Subject) -> Iterator[Remark]:
    """Report control characters: corosync copies them to its log, to cmap, and to terminals that show node names."""
    for line in subject.lines if _NOT_PLAIN.search(subject.data) else ():
        shown = decode(line.raw).rstrip("\r\n").replace("\t", " ").replace("\0", "")
        if not shown.isprintable():
            yield _unprintable(line.number, line.kind, shown)


def _unprintable(number: int, kind: Kind, shown: str) -> Remark:
    if _has_surrogates(shown):
        what = "bytes that are not UTF-8"
    elif "\u00a0" in shown:
        what = "a no-break space"
    else:
        what = "control, invisible or direction-changing characters"
    message = f"the line has {what}: {quoted(shown.strip())}"
    return warning(number, message) if kind is Kind.IGNORED else error(number, message)


def _has_surrogates(text: str) -> bool:
    return any("\ud800" <= character <= "\udfff" for character in text)


def has_comment(value: str) -> bool:
    """Whether somebody seems to have written a comment behind the value."""
    return " #" in value or "\t#" in value or value.startswith("#")


@rule("comment-after-value")
def _comment(subject: Subject) -> Iterator[Remark]:
    """Report comments after values: a # starts a comment only at the beginning of a line."""
    for entry in subject.entries():
        if has_comment(entry.value):
            yield warning(
                entry.line,
                f"the comment after the value is part of the value: {quoted(entry.value)}",
                "put it on a line of its own",
            )


@rule("last-byte")
def _last_byte(subject: Subject) -> Iterator[Remark]:
    """Read in corosync after 3.1.7: the byte 0xA0 counts as a blank at the end of a line; 3.1.7 keeps it (measured)."""
    for entry in subject.entries():
        if encode(entry.value)[-1:] == b"\xa0":
            yield warning(
                entry.line,
                f"the last byte of {quoted(entry.value)} is 0xA0, which newer corosync drops like a blank",
                "use another last character",
            )
