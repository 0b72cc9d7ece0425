"""Wait until a new cluster is ready for a failover, and try one in a drill."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms import alarms
from coroctl.analysis.takeover import alarms_of, obstacles
from coroctl.catalogue.alarms.row import Impact, Takeover
from coroctl.control.change import EXIT_UNKNOWN
from coroctl.control.drill.values import Result, Trial
from coroctl.errors import CoroctlError
from coroctl.model import label
from coroctl.sources.snapshot_json import from_output
from coroctl.typed_json import JsonError, parse, read
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator

    from coroctl.conf.cluster import Cluster
    from coroctl.model import Node, Snapshot
    from coroctl.setup.hosts.login import Login

READY_S: Final = 180
_TELL_S: Final = 20
_COPYING: Final = "has no copy of the database yet"
_COPYING_S: Final = 3600


def snapshot_of(login: Login) -> Snapshot | None:
    """Return the cluster as this host sees it; None if its corolistener does not answer."""
    try:
        found = from_output(login.run("coroctl status --json").output)
    except JsonError:
        return None
    return found if found.mastership else None


def serves(snapshot: Snapshot | None) -> bool:
    if snapshot is None or snapshot.master is None:
        return False
    return not any(alarm.impact is Impact.OUTAGE for alarm in alarms(snapshot, time.time()))


def awaited_kinds(*, forced: bool) -> set[Takeover]:
    """Return the obstacles that a set-up waits for. A guessed path is none, and an earlier failure needs a drill."""
    kinds = {Takeover.ABSENT, Takeover.BARRED, Takeover.BEHIND, Takeover.PENDING}
    return kinds if forced else {*kinds, Takeover.WOULD_FAIL}  # --force has accepted what the host's checks find.


def awaited(snapshot: Snapshot | None, *, forced: bool = False) -> Iterator[str]:
    """Yield what keeps the cluster from being ready."""
    if snapshot is None:
        yield "corolistener does not answer"
        return
    if snapshot.master is None:
        yield "no node is master"
    for node in snapshot.nodes:
        yield from awaited_of(snapshot, node, awaited_kinds(forced=forced))
    yield from closed_ports(snapshot)


def closed_ports(snapshot: Snapshot) -> Iterator[str]:
    for node in snapshot.nodes:
        if trouble := alarms_of(snapshot, node).get("NO_TCP"):
            yield f"{label(node)} cannot connect to TCP {trouble.about or trouble.what}"


def awaited_of(snapshot: Snapshot, node: Node, kinds: Collection[Takeover]) -> Iterator[str]:
    """Yield the gravest of the node's obstacles that a set-up waits for."""
    found = obstacles(snapshot, node, kinds)
    if any(obstacle.kind is Takeover.ABSENT for obstacle in found):
        yield f"{node.name} has not joined"
    elif any(obstacle.code == "no-copy" for obstacle in found):
        yield f"{node.name} {_COPYING}"
    elif found:
        yield f"{node.name}: {found[0].text}"
    elif node.barred == "promotion-failed":  # It can be drilled as soon as another node serves.
        yield f"{node.name}: {node.reason}"


def wait_until_ready(login: Login, lacking: Callable[[Snapshot | None], Iterator[str]]) -> None:
    """Raises CoroctlError after READY_S, not counting the time in which all that is missing comes by itself."""
    begun = since = told = time.monotonic()
    while reasons := list(lacking(snapshot := snapshot_of(login))):
        now, text = time.monotonic(), plain("; ".join(reasons))
        if now < begun + _COPYING_S and all(reason.endswith(_COPYING) for reason in reasons):
            since = now
        if now > since + READY_S:
            raise CoroctlError(text + login.run("coroctl check").last_words)
        if now > told + _TELL_S:
            told = now
            print(f"  waiting{' while the master serves' * serves(snapshot)}: {text}", flush=True)
        time.sleep(1)


def can_drill(cluster: Cluster) -> bool:
    """Return False if another program, such as Patroni, chooses the master, or if there is nothing to move."""
    return cluster.listener.node_check_passes != "one" and bool(cluster.listener.cloud_ip)


def drill(login: Login, cluster: Cluster) -> None:
    """Run the drill on a node, where it puts the service back even if this program is killed."""
    result = login.run("coroctl drill --yes --json")
    try:
        trials = read(tuple[Trial, ...], parse(result.output)["outcome"]["trials"])
    except (JsonError, KeyError, TypeError):
        trials = ()
    tried = [one for one in trials if one.result is not Result.SKIPPED]
    for one in tried:
        print(plain(f"  {one.title}: {one.result.text}, downtime {one.downtime}"), flush=True)
    has_moved = tried and all(one.result is Result.NOT_CONFIRMED and one.downtime_ms is not None for one in tried)
    if result.code == EXIT_UNKNOWN and has_moved and not cluster.ihttpd_ports:
        print("  Each host took over, but without a service port it is not known whether clients were served.")
    elif result.code:
        failure = login.failure("coroctl drill", result._replace(output=b""))
        raise CoroctlError(f"{failure}{login.run('coroctl check').last_words}")
