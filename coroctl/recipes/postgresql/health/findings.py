"""Decides when `status` inspects the server, and which findings it reports. It is called every few seconds."""

from __future__ import annotations

import json
import signal
import time
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import cluster, files, server
from coroctl.recipes.postgresql.health.inspection import Kind, inspect

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from coroctl.recipes.postgresql.cluster import Cluster
    from coroctl.recipes.postgresql.instance import Instance

EVERY_S = 10.0
LIMIT_S = 5.0
"""Half of the time that corolistener gives to `status`."""
LASTING_S: dict[str, float] = {
    Kind.SETTINGS_DIFFER: 60,  # An operator edits one node after the other.
    Kind.NEEDS_RESTART: 60,
    Kind.LOCKED_OUT: EVERY_S,  # The master repairs the role by itself, or it is just stopping.
    Kind.WOULD_LOCK_OUT: EVERY_S,
    Kind.UNINSPECTED: EVERY_S,  # The node, or the master, is busy for a moment.
}
"""For how long a finding must last before it is reported."""
_TEXT_MAX, _ALL_TEXTS_MAX = 200, 1500
"""corolistener reads 2000 characters, including the kinds and the position."""


class _Late(Exception):
    """The inspection has used up its time."""


class _Record(NamedTuple):
    subject: str = ""
    """The server and the term that it is valid for."""
    at: float = 0
    texts: Mapping[str, str] = {}
    since: Mapping[str, float] = {}


def current(instance: Instance, now: float | None = None) -> dict[str, str]:
    """Return a line of text for each kind that has findings."""
    now, known = time.monotonic() if now is None else now, cluster.read(instance)
    path, subject = instance.runtime / "findings", f"{server.pid_file(instance).pid} {known.master}"
    last = _Record()
    with suppress(OSError, ValueError, TypeError):
        last = _Record(**json.loads(files.read(path)))
    if last.subject != subject or not 0 <= now - last.at < EVERY_S:
        texts = _inspect(instance, known)
        if Kind.UNINSPECTED in texts:  # nothing is known to be repaired
            texts = {**last.texts, **texts}
        texts = {kind: _line(text, min(_TEXT_MAX, _ALL_TEXTS_MAX // len(texts))) for kind, text in texts.items()}
        last = _Record(subject, now, texts, {kind: last.since.get(kind, now) for kind in texts})
        try:
            files.write(path, json.dumps(last._asdict()))
        except OSError:  # Without a memory, no finding would ever have lasted.
            return texts
    return {kind: text for kind, text in last.texts.items() if last.at - last.since[kind] >= LASTING_S.get(kind, 0)}


def _inspect(instance: Instance, known: Cluster) -> dict[str, str]:
    found: dict[str, list[str]] = {}
    try:
        with _time_limit():
            for kind, text in inspect(instance, known):
                found.setdefault(kind, []).append(text)
    except Exception as error:  # noqa: BLE001 - a switchover needs the position, whatever has failed here
        found[Kind.UNINSPECTED] = [str(error) or repr(error)]
    return {kind: "; ".join(texts) for kind, texts in found.items()}


def _line(text: str, limit: int) -> str:
    text = "".join(one if one.isprintable() else "?" for one in text)
    return text if len(text) <= limit else f"{text[: limit - 3]}..."


@contextmanager
def _time_limit() -> Iterator[None]:
    def expire(*_: object) -> None:
        raise _Late(f"the inspection took more than {LIMIT_S:g} s")

    handler, timer = signal.signal(signal.SIGALRM, expire), signal.setitimer(signal.ITIMER_REAL, LIMIT_S)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, *timer)
        signal.signal(signal.SIGALRM, handler)
