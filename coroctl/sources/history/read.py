"""Read the events and journals of all nodes through corolistener. This blocks, so call it on a thread."""

from __future__ import annotations

import json
import select
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING

from coroctl.analysis.history.evidence.live import EARLIER_S, Truncated, read_logs
from coroctl.analysis.history.incidents.values import Evidence
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past, Record, Story
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.sources.corolistener.client import Client, Stream

if TYPE_CHECKING:
    from coroctl.analysis.history.evidence.live import Fetched

DAY_S = 86_400.0
OVERLAP_S = 60.0
"""A clock may have been set back: events that are this much older than the node's last one may still be new."""
MOST = 10_000
"""The maximum number of events or log lines from one node."""
AT_ONCE = 24
"""Nodes that are asked at the same time; corolistener allows each user 32 connections."""
PATIENCE_S = 6.0
"""A node that is still reading its log says so every 5 s."""
LONGEST_S = 60.0
SILENT = "it is not responding"
UNREACHABLE = "it is unreachable"


def read_story(period_s: float, known: Story | None = None, client: Client | None = None) -> Story:
    """Return what has happened in the last `period_s` seconds; see `read_past`."""
    client = client or Client()
    known = reusable(known, period_s)
    past = read_past(period_s, known.past if known else None, client)
    frame = Evidence((), past.names, past.since, past.until, addresses=past.addresses, witnesses=past.witnesses)
    fetch = partial(_journals, client, past.names.keys() - past.unanswered)
    return story_of(past, read_logs(frame, fetch, known.logs if known else None))


def reusable(known: Story | None, period_s: float) -> Story | None:
    """Return an earlier story if it reaches back far enough to be continued."""
    return known if known is not None and known.past.since <= time.time() - period_s else None


def read_past(period_s: float, known: Past | None = None, client: Client | None = None) -> Past:
    """Return what the nodes recorded in the last `period_s` seconds. Raises CoroctlError if no daemon answers here.

    What is `known` already is not asked for again.
    """
    client = client or Client()
    until = time.time()
    since = until - period_s - EARLIER_S
    told = client.snapshot()
    names = {NodeId(row["nodeid"]): str(row["name"] or f"node {row['nodeid']}") for row in told["nodes"]}
    heard = [NodeId(row["nodeid"]) for row in told["nodes"] if row["heard"]]
    missing = {node: UNREACHABLE for node in names if node not in heard}
    # Each node's own clock counts: it may be far behind this one's.
    last = {one.node: one.at for one in (known.records if known else ())}
    wanted = {node: max(since, min(last.get(node, since), until) - OVERLAP_S) for node in heard}
    fetched, silent = _fetch(client, "events", wanted)
    missing |= silent
    found = {(one.node, one.id): one for one in (known.records if known else ())}
    found |= {(node, one.id): one for node, lines in fetched.items() for one in records_of(node, lines)}
    records = sorted((one for one in found.values() if one.at >= since), key=lambda one: one.at)
    sentences = tuple(f"the events of {names[node]} are missing: {why}" for node, why in sorted(missing.items()))
    names = {**(known.names if known else {}), **names}
    addresses = {one: names[row["nodeid"]] for row in told["nodes"] for one in row.get("addresses", ()) if one}
    witnesses = frozenset(names[row["nodeid"]] for row in told["nodes"] if row.get("witness"))
    return Past(tuple(records), names, until - period_s, until, sentences, frozenset(missing), addresses, witnesses)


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


def records_of(node: NodeId, lines: Iterable[str]) -> Iterator[Record]:
    """Yield the events that a node has sent, and skip malformed lines."""
    for text in lines:
        try:
            told = json.loads(text)
            yield Record(
                node,
                int(told["id"]),
                told["time_us"] / 1e6,
                str(told["event"]),
                str(told["level"]),
                dict(told["details"]),
                told["actor"] or "",
                told["origin"] or "",
                str(told["line"]),
            )
        except (ValueError, KeyError, TypeError, RecursionError):
            continue
