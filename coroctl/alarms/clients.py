"""Alarms about a master that does not serve its clients: its service is down, or other nodes cannot reach it. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from coroctl.alarms.alarm import Alarm, Kind, Severity, nobody_serves
from coroctl.model import Mastership, Node, Snapshot, label

UNREACHABLE: Final = "UNREACHABLE"
"""The code of a daemon's warning that its probe of the master fails."""
ADVICE: Final = "check the master's firewall and routes; if the nodes are not meant to reach it, set service_probe: off"


def unserved(snapshot: Snapshot, mastership: Mastership) -> Iterator[Alarm]:
    """Yield at most one alarm. It is critical unless some node that could probe the master reports no failure."""
    master = snapshot.node(mastership.master)
    if master is None:
        return
    if trouble(snapshot, mastership, master, "SERVICE"):
        text = f"{nobody_serves(snapshot)}: the service has failed on {label(master)}"
        todo = f"on {label(master)}: coroctl events, and the unit's journal; corolistener restarts or moves it"
        yield Alarm(Severity.CRITICAL, Kind.SERVICE, text, todo, master.nodeid, "failed")
        return
    others = [node for node in snapshot.nodes if node.role is not None and node.nodeid != master.nodeid]
    failures = {label(node): text for node in others if (text := trouble(snapshot, mastership, node, UNREACHABLE))}
    if failures:
        address, cause = mastership.address.partition("/")[0], next(iter(failures.values()))
        text = f"{' and '.join(failures)} cannot reach {address} on {label(master)}: {cause}"
        severity = Severity.CRITICAL if len(failures) == len(others) else Severity.WARNING
        yield Alarm(severity, Kind.SERVICE, text, ADVICE, master.nodeid, "unreachable")


def trouble(snapshot: Snapshot, mastership: Mastership, node: Node, code: str) -> str:
    """Return the text of the alarm or warning with that code that the node's daemon has raised; else nothing."""
    raised = (*mastership.alarms, *mastership.warnings) if node.nodeid == snapshot.local else node.alarms
    return next((one.text for one in raised if one.code == code), "")
