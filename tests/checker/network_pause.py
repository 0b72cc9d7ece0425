"""Pauses a lab's network while a client has a session open, and finds out whether the session survives."""

from __future__ import annotations

import select
import subprocess
from contextlib import ExitStack, suppress
from functools import partial
from threading import Event
from typing import TYPE_CHECKING

from coroctl.lab.host.run import run, until

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.lab.lab import Lab

AFTERMATH_S = 10
"""A pause can end the primary this long after the network is back, for example when corosync's consensus times out."""
_ANSWER_S = 60
_PAUSE = """\
table bridge {table} {{
  set paused {{ type ifname; flags timeout; elements = {{ {elements} }} }}
  chain pause {{
    type filter hook forward priority 0
    iifname @paused drop
    oifname @paused drop
  }}
}}
"""
"""The kernel ends the pause. On a busy host, a second command would come seconds late."""
_COMMIT = "SELECT pg_backend_pid() FROM pg_current_xact_id(), pg_logical_emit_message(true, 'pause', '');\n"
"""It writes WAL, so only a primary answers, and only together with its synchronous standby."""


def session_survives(lab: Lab, command: Sequence[str], names: Sequence[str], seconds: float) -> bool:
    """Drop all frames of each of these nodes for that long, while the session of `command` tries to commit.

    Return True if that commit succeeds, and another one some time later. The nodes keep their carrier.
    """
    ports = (port for name in names for port in lab.plan.ports(lab.plan.node(name)))
    elements = ", ".join(f'"{port}" timeout {seconds * 1000:.0f}ms' for port in ports)
    with ExitStack() as stack:
        stack.callback(lab.heal)
        # Under load, other clients may hold all connection slots for a moment.
        session, backend = until(partial(_committing_session, stack, command), _ANSWER_S, "a session that commits")
        run(["nft", "-f", "-"], stdin=_PAUSE.format(table=lab.plan.table, elements=elements))
        _send(session)
        Event().wait(seconds)
        if _answer(session) != backend:
            return False
        Event().wait(AFTERMATH_S)
        _send(session)
        return _answer(session) == backend


def _committing_session(stack: ExitStack, command: Sequence[str]) -> tuple[subprocess.Popen[bytes], bytes] | None:
    """Return a session that has committed once, and its backend. The session ends with `stack`."""
    session = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
    stack.callback(session.kill)
    _send(session)
    backend = _answer(session)
    return (session, backend) if backend else None


def _send(session: subprocess.Popen[bytes]) -> None:
    with suppress(BrokenPipeError):  # psql has ended, and `_answer` finds that.
        session.stdin.write(_COMMIT.encode())


def _answer(session: subprocess.Popen[bytes]) -> bytes:
    """Return the next line; nothing if the session has ended or hangs."""
    return session.stdout.readline() if select.select([session.stdout], [], [], _ANSWER_S)[0] else b""
