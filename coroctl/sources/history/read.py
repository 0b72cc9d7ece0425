"""Read what the corolisteners of all nodes have recorded. Blocks for some seconds at most: call it on a thread."""

from __future__ import annotations

import json
import select
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack

from coroctl.catalogue.events.former import upgraded
from coroctl.control.client import Client, Stream
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.sources.history.address import Address
from coroctl.sources.history.links import latencies, latency_events, link_events
from coroctl.sources.history.members import member_events, member_periods, memberships
from coroctl.sources.history.others import single_events
from coroctl.sources.history.values import Past, Record, Story

DAY_S = 86_400.0
EARLIER_S = 1200.0
"""A sample of the state is recorded every 15 minutes: so much earlier there is one that shows how the period began."""
OVERLAP_S = 60.0
"""A clock may have been set back: events that are this much older than the node's last one may still be new."""
MOST = 2000
"""The maximum number of events from one node."""
AT_ONCE = 24
"""Nodes that are asked at the same time; corolistener allows each user 32 connections."""
PATIENCE_S = 6.0


def read_story(period_s: float, known: Story | None = None, client: Client | None = None) -> Story:
    """Return what has happened in the last `period_s` seconds; see `read_past`."""
    return summarised(read_past(period_s, known.past if known is not None else None, client))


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
    missing = {node: "it is unreachable" for node in names if node not in heard}
    # Each node's own clock counts: it may be far behind this one's.
    last = {one.node: one.at for one in (known.records if known else ())}
    wanted = {node: max(since, min(last.get(node, since), until) - OVERLAP_S) for node in heard}
    found = {(one.node, one.id): one for one in (known.records if known else ())}
    for first in range(0, len(heard), AT_ONCE):
        fetched, silent = _fetch(client, {node: wanted[node] for node in heard[first : first + AT_ONCE]})
        found |= {(one.node, one.id): one for one in fetched}
        missing |= silent
    records = sorted((one for one in found.values() if one.at >= since), key=lambda one: one.at)
    sentences = tuple(f"the events of {names[node]} are missing: {why}" for node, why in sorted(missing.items()))
    names = {**(known.names if known else {}), **names}
    return Past(tuple(records), names, until - period_s, until, sentences)


def _fetch(client: Client, wanted: Mapping[NodeId, float]) -> tuple[list[Record], dict[NodeId, str]]:
    """Return the events of some nodes, and why the others have not sent theirs. `wanted`: from when on, for each."""
    records: list[Record] = []
    missing = dict.fromkeys(wanted, "it is not responding")
    end = time.monotonic() + PATIENCE_S
    with ExitStack() as stack:
        streams: dict[int, tuple[NodeId, Stream]] = {}
        for node, since in wanted.items():
            try:
                stream = stack.enter_context(client.log(node, {"name": "events", "lines": MOST, "since": since}))
            except CoroctlError as error:
                missing[node] = str(error)
            else:
                streams[stream.fileno()] = (node, stream)
        while streams and (left := end - time.monotonic()) > 0:
            for fd in select.select(list(streams), [], [], left)[0]:
                node, stream = streams[fd]
                try:
                    pieces = stream.take()
                except CoroctlError as error:
                    missing[node] = str(error).removeprefix(f"node {node}: ")
                    del streams[fd]
                    continue
                records += (record for piece in pieces for record in _records(node, piece["lines"]))
                if any(piece.get("last") for piece in pieces):
                    del missing[node], streams[fd]
    return records, missing


def _records(node: NodeId, lines: Iterable[tuple[float | None, str | None]]) -> Iterator[Record]:
    """Yield the events that a node has sent, and skip malformed lines."""
    for _, text in lines:
        try:
            told = json.loads(text or "")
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


def summarised(past: Past) -> Story:
    """Summarise the recorded events as sentences and time lines. What several nodes have recorded appears once."""
    records = (
        one._replace(details=upgraded(one.event, one.level, one.details, one.actor, one.origin)) for one in past.records
    )
    past = past._replace(records=tuple(records))
    rings = memberships(past)
    address = Address(past, rings)
    links, troubles = link_events(past)
    found = [*member_events(past, rings), *address.happenings, *links, *latency_events(past), *single_events(past)]
    happenings = sorted((one for one in found if one.at >= past.since), key=lambda one: one.at)
    nodes = (*member_periods(past, rings), *troubles)
    return Story(past, tuple(happenings), tuple(address.periods), nodes, tuple(latencies(past)))
