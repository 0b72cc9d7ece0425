"""Fetch the events and journals of all nodes through this node's corolistener."""

from __future__ import annotations

import select
import time
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING

from coroctl.analysis.history.evidence.live import Truncated
from coroctl.analysis.history.incidents.values import Evidence
from coroctl.analysis.history.records import records_of
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.sources.history.read import Fetcher

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from coroctl.analysis.history.evidence.live import Fetched
    from coroctl.analysis.history.values import Record
    from coroctl.sources.corolistener.client import Client, Stream
    from coroctl.sources.history.nearby import Found
    from coroctl.sources.history.read import Answers

MOST = 10_000
"""The maximum number of events or log lines from one node."""
AT_ONCE = 24
"""Nodes that are asked at the same time; corolistener allows each user 32 connections."""
PATIENCE_S = 6.0
"""A node that is still reading its log says so every 5 s."""
LONGEST_S = 60.0
SILENT = "it is not responding"
UNREACHABLE = "it is unreachable"


def through_daemon(client: Client, former: Mapping[NodeId, str] | None = None) -> Fetcher:
    """Raises CoroctlError if no daemon answers here. Nodes that have been removed keep their `former` names."""
    rows = client.snapshot()["nodes"]
    heard = {NodeId(row["nodeid"]) for row in rows if row["heard"]}

    def events(wanted: Mapping[NodeId, float]) -> Answers:
        lines, failed = _fetch(client, "events", {node: since for node, since in wanted.items() if node in heard})
        heard.intersection_update(lines)  # the others are not waited for again
        missing = dict.fromkeys((row["nodeid"] for row in rows if row["nodeid"] not in lines), UNREACHABLE) | failed
        return [*missing.items(), *lines.items()]

    names = {**(former or {}), **{row["nodeid"]: str(row["name"] or f"node {row['nodeid']}") for row in rows}}
    addresses = {one: names[row["nodeid"]] for row in rows for one in row.get("addresses", ()) if one}
    witnesses = frozenset(names[row["nodeid"]] for row in rows if row.get("witness"))
    return Fetcher(
        Evidence((), names, 0.0, 0.0, addresses=addresses, witnesses=witnesses),
        partial(_journals, client, heard),
        events,
    )


def events_through_daemon(client: Client, since: Mapping[NodeId, float]) -> list[Record]:
    """Return each node's events from a time on, oldest first. A node that does not send them has none."""
    lines, _ = _fetch(client, "events", since)
    return [record for node, own in lines.items() for record in records_of(node, own)]


def nearby_through_daemon(client: Client, names: Mapping[NodeId, str], times: Mapping[str, float]) -> Found:
    """Return the rare lines around a time for each node. corolistener gives them only to root."""
    try:
        heard = {row["nodeid"] for row in client.snapshot()["nodes"] if row["heard"]}
    except CoroctlError as error:
        return dict.fromkeys(times, str(error))
    wanted = {node: times[name] for node, name in names.items() if name in times and node in heard}
    lines, failed = _fetch(client, "nearby", wanted)
    return dict.fromkeys(times, UNREACHABLE) | {names[node]: found for node, found in (lines | failed).items()}


def _journals(client: Client, heard: Collection[NodeId], wanted: Mapping[NodeId, float]) -> Fetched:
    lines, failed = _fetch(client, "evidence", {node: since for node, since in wanted.items() if node in heard})
    # Earlier releases do not know that name.
    older, _ = _fetch(client, "journal.log", {node: wanted[node] for node, why in failed.items() if why != SILENT})
    found = {node: Truncated(own) if len(own) >= MOST else own for node, own in (older | lines).items()}
    return {**dict.fromkeys(wanted, UNREACHABLE), **failed, **found}


def _fetch(
    client: Client, log: str, wanted: Mapping[NodeId, float]
) -> tuple[dict[NodeId, list[str]], dict[NodeId, str]]:
    """Return a log of some nodes, and why the others have not sent theirs. `wanted`: from when on, for each."""
    lines: dict[NodeId, list[str]] = {node: [] for node in wanted}
    missing = dict.fromkeys(wanted, SILENT)
    waiting = list(wanted)
    while waiting:
        asked, waiting = waiting[:AT_ONCE], waiting[AT_ONCE:]
        with ExitStack() as stack:
            streams: dict[int, tuple[NodeId, Stream]] = {}
            for node in asked:
                try:
                    stream = stack.enter_context(client.log(node, {"name": log, "lines": MOST, "since": wanted[node]}))
                except CoroctlError as error:
                    missing[node] = str(error)
                else:
                    streams[stream.fileno()] = (node, stream)
            _receive(streams, lines, missing)
    return {node: own for node, own in lines.items() if node not in missing}, missing


def _receive(
    streams: dict[int, tuple[NodeId, Stream]], lines: Mapping[NodeId, list[str]], missing: dict[NodeId, str]
) -> None:
    """Add to `lines` until all streams have ended or are silent, and take the complete ones out of `missing`."""
    end = time.monotonic() + LONGEST_S
    while streams and time.monotonic() < end and (ready := select.select(list(streams), [], [], PATIENCE_S)[0]):
        for fd in ready:
            node, stream = streams[fd]
            try:
                pieces = stream.take()
            except CoroctlError as error:
                missing[node] = str(error)
                del streams[fd]
                continue
            lines[node].extend(text for piece in pieces for _, text in piece["lines"] if isinstance(text, str))
            if any(piece.get("last") for piece in pieces):
                del missing[node], streams[fd]
