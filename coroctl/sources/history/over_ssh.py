"""Read the past of a cluster over ssh: each node's journal and, where coroctl is installed, its recorded events."""

from __future__ import annotations

import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.evidence.live import EARLIER_S, Truncated, blank, read_logs
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past, Record, Story
from coroctl.errors import CoroctlError, without_host
from coroctl.sources.history.journal import MATCHES, OUTPUT
from coroctl.sources.history.read import OVERLAP_S, records_of, reusable
from coroctl.sources.remote.logs import path_of
from coroctl.sources.remote.node_command import ANSWER_S, output_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from coroctl.analysis.history.evidence.live import Fetched
    from coroctl.model import NodeId, Snapshot
    from coroctl.sources.remote.host import Host
    from coroctl.sources.remote.reply import Reply

MOST_LINES: Final = 100_000
FILE_BYTES: Final = 8 << 20
_NOT_INSTALLED: Final = 127


def read_remote_story(
    period_s: float, known: Story | None, present: Snapshot, host_of: Callable[[NodeId], Host]
) -> Story:
    """Return the last `period_s` seconds. Raises CoroctlError if nothing is known of any node."""
    known, until = reusable(known, period_s), time.time()
    frame = blank(present.nodes, until - period_s, until)
    earlier = known.past.records if known else ()
    begin, last = frame.since - EARLIER_S, {one.node: one.at for one in earlier}
    events = {}
    for node in frame.names:
        with suppress(CoroctlError):
            if (host := host_of(node)).answer.version and present.is_for_corolistener:
                since = max(begin, min(last.get(node, begin), until) - OVERLAP_S, 1e9)
                events[node] = host.coroctl(["events", "--json", f"--since={since:.6f}"])
    logs = read_logs(frame, partial(_journals, host_of), known.logs if known else None)
    fetched = {node: _records(node, reply) for node, reply in events.items()}
    # If a node answers but its corolistener does not, its journal has the newer events.
    stale = frame.names.keys() - {node for node, name in frame.names.items() if name in logs.missing}
    stale -= {node for node, records in fetched.items() if records is not None}
    found = {(one.node, one.id): one for one in earlier if one.node not in stale and one.at >= begin}
    found |= {(one.node, one.id): one for records in fetched.values() for one in records or ()}
    if len(logs.missing) == len(frame.names) and not found and not logs.clues:
        raise CoroctlError("; ".join(f"{node}: {why}" for node, why in logs.missing.items()))
    silent = tuple(f"the journal of {node} is missing: {why}" for node, why in logs.missing.items())
    records = tuple(sorted(found.values(), key=lambda one: one.at))
    return story_of(Past(records, frame.names, frame.since, until, silent), logs, present)


def read_events(present: Snapshot, host_of: Callable[[NodeId], Host], period_s: float) -> list[Record]:
    """Return only what the corolisteners have recorded, sorted by time. Hosts that do not answer are left out."""
    asked = {}
    for node in present.nodes:
        with suppress(CoroctlError):
            if node.role is not None and (host := host_of(node.nodeid)).answer.version:
                asked[node.nodeid] = host.coroctl(["events", "--json", f"--since={time.time() - period_s:.6f}"])
    return sorted((one for node, reply in asked.items() for one in _records(node, reply) or ()), key=lambda one: one.at)


def _records(node: NodeId, reply: Reply) -> list[Record] | None:
    try:
        return list(records_of(node, _lines(output_of(reply))))
    except CoroctlError:
        return None


def _journals(host_of: Callable[[NodeId], Host], wanted: Mapping[NodeId, float]) -> Fetched:
    """Ask all nodes at once, and then take their answers one by one."""
    found: dict[NodeId, list[str] | str] = {}
    asked = {}
    for node, since in wanted.items():
        try:
            host = host_of(node)
        except CoroctlError as error:
            found[node] = without_host(error)
        else:
            # Without --reverse, older versions of journalctl print the oldest lines since that time.
            newest = (OUTPUT, "--reverse", f"--lines={MOST_LINES}", f"--since=@{max(int(since), 0)}", *MATCHES)
            asked[node] = (host, host.journal(newest), host.journal(["--list-boots", "--utc"]))
    for node, (host, lines, boots) in asked.items():
        try:
            found[node] = _journal(host, lines, boots)
        except CoroctlError as error:
            found[node] = without_host(error)
        boots.close()
    return found


def _journal(host: Host, entries: Reply, boots: Reply) -> list[str]:
    """Return a node's lines, oldest first, and its boots; without a journal, the end of corosync's log file."""
    result = entries.result(ANSWER_S)
    if "not seeing messages" in result.errors or "insufficient permissions" in result.errors:
        raise CoroctlError("only root and members of the group systemd-journal may read it")
    if result.code == _NOT_INSTALLED or "No journal files were found" in result.errors:
        return _lines(output_of(host.file(path_of(host, "corosync"), FILE_BYTES)))
    if result.code and result.errors:
        raise CoroctlError(result.errors.rpartition("\n")[2])
    lines = [*reversed(_lines(result.output)), *_lines(boots.result(ANSWER_S).output)]
    return Truncated(lines) if len(lines) > MOST_LINES else lines


def _lines(output: bytes) -> list[str]:
    return output.decode("utf-8", "replace").split("\n")
