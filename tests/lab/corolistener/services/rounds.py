"""Takes the master of a database away again and again while a client writes, and judges what the client has left."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING

from tests.checker import histories, proof
from tests.lab.corolistener.services.writer import Writer
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster
    from tests.lab.corolistener.services.writer import Row

PROMOTE_S = 180


def cut_power(cluster: Cluster, master: str, _round: int) -> None:
    cluster.lab.kill(master)
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")


def cut_network(cluster: Cluster, master: str, round_: int) -> None:
    """The master keeps its carrier in even rounds, and loses it in odd ones."""
    (cluster.lab.unplug if round_ % 2 else cluster.lab.isolate)(master)
    cluster.unreachable(next(name for name in cluster.on() if name != master), master)


def promote(cluster: Cluster, master: str, _round: int) -> None:
    """A planned handover unmounts the disk, so nobody is fenced."""
    boots = [cluster.lab.init_pid(name) for name in cluster.lab.names]
    successor = cluster.best(without=master)
    promoted = cluster.lab.ask(successor, "coroctl", "promote", successor, "--yes", timeout_s=PROMOTE_S)
    assert promoted.returncode == 0, promoted.stdout + promoted.stderr
    assert [cluster.lab.init_pid(name) for name in cluster.lab.names] == boots
    cluster.checker.prove(f"{successor} was promoted")


FAULTS = (promote, cut_power, cut_network)


def write_through_faults(cluster: Cluster, rounds: int, first_round: int = 0) -> None:
    """Apply each fault ``rounds`` times. Fail on two servers, on two mounts, or if an acknowledged row is lost."""
    checker = cluster.checker
    pauses: dict[str, list[float]] = {}
    with Writer(checker.client) as writer:
        for round_ in range(first_round, first_round + rounds):
            for fault in FAULTS:
                master = cluster.make_whole()
                cluster.wait_hold_offs()
                assert writer.wait_rows() == master
                first = len(writer.acknowledged) - 1
                fault(cluster, master, round_)
                writer.wait_rows(not_on=master)
                pauses.setdefault(fault.__name__, []).append(_longest_pause_s(writer.acknowledged[first:]))
    stored = {int(number) for number in checker.client.query("SELECT number FROM numbers")}
    lost = [row for row in writer.acknowledged if row.number not in stored]
    print(f"{len(writer.acknowledged)} rows acknowledged, {len(stored)} stored, {len(lost)} lost")
    for name, each in pauses.items():
        print(f"{name}: no write for {max(each):.1f} s at most")
    must_hold(not lost, f"acknowledged and lost: {lost}")
    report = cluster.finish()
    # "Never two" means something only if the checker saw the server and the mount behind every row.
    for history in (histories.services, histories.mounts):
        seen = history(checker.records(), report.window.end_us)
        assert sum(map(len, seen.values())) > rounds * len(FAULTS)
        assert set(seen) >= {row.node for row in writer.acknowledged}


def _longest_pause_s(rows: list[Row]) -> float:
    return max(later.moment - earlier.moment for earlier, later in pairwise(rows)) / 1e6
