"""Add this node's configuration file to corosync's answer, or use the file instead of an answer."""

from __future__ import annotations

import os
import time
from functools import lru_cache

from coroctl.conf.cluster import Identity, read_cluster
from coroctl.conf.document import Document
from coroctl.conf.files import load
from coroctl.errors import ConfigError
from coroctl.model import Availability, Configuration, MissingData, Node, NodeStatus, Snapshot, Source

LINT_S = 60
"""How often an unchanged file is checked again: names, addresses and folders of this host may have changed."""


def from_file(conf: str, availability: Availability, reason: str) -> Snapshot:
    """Return a snapshot made from the file alone, with unknown statuses. The reason also names the file's problems."""
    nothing = Snapshot(Source.FILE, availability, "", (), None, reason)
    try:
        document, problems = Document.survey(load(conf), conf)
    except ConfigError as error:
        return nothing._replace(reason=f"{reason}; {error}")
    if problems:
        reason = f"{reason}; {conf}:{problems[0].line}: {problems[0].reason}"
    cluster = read_cluster(document)
    nodes = (
        Node(
            nodeid=node.nodeid,
            name=node.name,
            address=node.address,
            status=NodeStatus.UNKNOWN,
            prio=node.prio,
            votes=node.votes,
            addresses=node.addresses,
        )
        for node in cluster.nodes
        if node.nodeid
    )
    return nothing._replace(
        cluster_name=cluster.cluster_name,
        nodes=tuple(sorted(nodes, key=lambda node: node.nodeid)),
        reason=reason,
        transport=cluster.transport,
    )


def with_configuration(snapshot: Snapshot, conf: str) -> Snapshot:
    """Return the snapshot with the file's identity and first error, and the version that this corosync has loaded.

    If corosync is not running, the reason also has its last error.
    """
    own = snapshot.node(snapshot.local)
    loaded = own.config_version if own else None
    newer = None
    if snapshot.availability is Availability.DOWN:
        from coroctl.sources.corosync.last_error import last_error, newer_version

        error = last_error(conf)
        newer = newer_version(error)
        snapshot = snapshot._replace(reason=f"{snapshot.reason}; its last error: {error}" if error else snapshot.reason)
    others = tuple(gap for gap in snapshot.gaps if gap.what != "configuration")
    signature = _signature(conf)
    problem = _problem(conf, signature, int(time.monotonic() // LINT_S))
    try:
        now = _identity(conf, signature)
    except ConfigError as error:
        gaps = (*others, MissingData("configuration", str(error)))
        return snapshot._replace(configuration=Configuration(conf, loaded, None, "", problem, newer), gaps=gaps)
    found = Configuration(conf, loaded, now.config_version, now.sha256, problem, newer)
    return snapshot._replace(configuration=found, gaps=others)


def _signature(conf: str) -> tuple[int, ...]:
    """Return a value that changes with the file, so that an unchanged file is not read again every second."""
    try:
        status = os.stat(conf)  # noqa: PTH116 - pathlib costs `coroctl -l` 4 ms
    except OSError:
        return ()
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


@lru_cache(maxsize=2)
def _problem(conf: str, _signature: tuple[int, ...], _when: int) -> str:
    """Return the file's first error, with its line; empty if there is none, or if this user may not read the file."""
    from coroctl.conf.lint import blockers
    from coroctl.sources.config.shown_files import read

    errors = blockers(read(conf).findings)
    return next((f"{conf}:{error.line}: {error.message}" for error in errors), "")


@lru_cache(maxsize=2)
def _identity(conf: str, _signature: tuple[int, ...]) -> Identity:
    from coroctl.conf.cluster import identity

    return identity(load(conf))
