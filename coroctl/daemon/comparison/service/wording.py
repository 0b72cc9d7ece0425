"""Words the differences between a standby's service and the master's. Pure."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

from coroctl.conf.accepted_differences import Accepted, Kind
from coroctl.daemon.comparison.wording import with_acceptance
from coroctl.words import and_more, plain

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.daemon.comparison.service.parts import Mismatch

_PLAIN = re.compile(r"[\w/][\w./@+-]*", re.ASCII)


def word_warning(found: Sequence[Mismatch], node: str, master: str, accepted: Sequence[Accepted]) -> str:
    """Describe the first difference, and count the others."""
    fact, *remedies = _describe(found[0], master)
    texts = [f"{fact}{and_more(len(found) - 1)}; {remedy}" for remedy in remedies]
    return with_acceptance(texts, Accepted(node, *found[0].name), accepted)


def word_title(mismatch: Mismatch) -> str:
    return f"{mismatch.part.kind.value} {_show(mismatch.subject)}"


def word_event(mismatch: Mismatch, master: str) -> str:
    return "; ".join(_describe(mismatch, master)[:2])


def word_unknown(mismatch: Mismatch, master: str) -> str:
    """Say which host could not read a file."""
    if mismatch.part.error:
        return f"{_show(mismatch.subject)} cannot be read: {mismatch.part.error}"
    return f"{_show(mismatch.subject)} cannot be read on {master}: {mismatch.master and mismatch.master.error}"


def _describe(mismatch: Mismatch, master: str) -> tuple[str, ...]:
    """Return the fact and its remedy, and then a shorter remedy if there is one."""
    part, theirs, ours = mismatch
    name = _show(mismatch.subject)
    if part.kind in (Kind.USER, Kind.GROUP):
        number = f"{'uid' if part.kind is Kind.USER else 'gid'} {theirs and theirs.value}"
        if ours is None:
            return f"the {part.kind.value} {name} is missing", f"create it with {number}, which the shared disk uses"
        tool = "usermod -u" if part.kind is Kind.USER else "groupmod -g"
        fact = f"the {part.kind.value} {name} has the number {ours.value}, while the master has {number}"
        return fact, f"the shared disk needs the same on all hosts ({tool})"
    if theirs is None:
        return f"its service has {name}, which the master's lacks", f"remove it, or add it on {master}"
    if ours is None:
        return f"its service lacks {name}", f"copy it from {master}, or remove it there"
    if part.is_program:
        return f"the program {name} is not the same", f"install the same version as on {master}"
    fact = (
        f"{name} has other settings for {_show(part.key)}" if part.key.endswith(".mount") else f"{name} is not the same"
    )
    short = f"compare it with the file on {master}"
    if all(map(_PLAIN.fullmatch, (master, theirs.path, ours.path))):
        return fact, f"compare it there with `ssh {master} cat {theirs.path} | diff - {ours.path}`", short
    return fact, short


def _show(name: str) -> str:
    return shlex.quote(plain(name))
