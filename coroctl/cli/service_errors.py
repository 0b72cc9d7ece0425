"""Fetch the service's own errors for a command's text, in little time. They must not go into JSON or a report."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.service_errors import failed_nodes
from coroctl.model import label

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.analysis.alarms import Alarm
    from coroctl.analysis.service_errors import ServiceError
    from coroctl.cli.target import Target
    from coroctl.model import Snapshot
    from coroctl.sources.logs.merge import LogSource

PATIENCE_S: Final = 2.0


def errors_for(where: Target, snapshot: Snapshot, alarms: Iterable[Alarm]) -> tuple[ServiceError, ...]:
    """Return the errors on the nodes whose service has failed, as far as this user may read them and they come soon."""
    failed = {node for alarm in alarms for node in failed_nodes(alarm)}
    names = {node.nodeid: label(node) for node in snapshot.nodes if node.nodeid in failed}
    if not names:
        return ()
    from coroctl.sources.logs.merge import MergedLog

    wanted = {"name": "journal.log", "lines": 0, "follow": False, "service": True}
    with MergedLog(_source(where), names, wanted, patience_s=PATIENCE_S) as log:
        return log.service_errors


def _source(where: Target) -> LogSource:
    if where.hosts:
        from coroctl.sources.remote.logs import RemoteLogs

        return RemoteLogs(where.remote.host)
    from coroctl.sources.corolistener.client import Client

    return Client()
