"""Word a plan for the person who has to agree to it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.recipes.recipe import filled
from coroctl.setup import service_units
from coroctl.setup.hosts import postgresql, proof
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.daemon.service.members import Members
    from coroctl.setup.next_steps import Situation


def summary(now: Situation, devices: Sequence[str], wanted: Mapping[str, list[str]], found: Members) -> Iterator[str]:
    """Yield the lines. `wanted` has the packages to install, by the name of the node."""
    cluster, listener = now.cluster, now.cluster.listener
    service = now.recipe.name if now.recipe else listener.service
    ports = f", port {listed(map(str, cluster.ihttpd_ports))}" if cluster.ihttpd_ports else ""
    if listener.cloud_ip:
        yield f"Plan: {f'{service} at' if service else 'failover of'} the virtual IP {listener.cloud_ip}{ports}"
    else:
        yield "Plan: a cluster for libvirt VMs, without a virtual IP or a service"
    rows = [
        (
            node.name,
            node.address,
            "witness" if node.witness else ", ".join(filter(None, (devices[place], f"priority {node.prio}"))),
            f"install {listed(wanted[node.name])}" if wanted[node.name] else "",
        )
        for place, node in enumerate(cluster.nodes)
    ]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    yield from ("  " + "  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
    yield from service_units.described(found, fenced=listener.fencing == "agent")
    if found.members:
        yield "Once the cluster works, the service is stopped and disabled everywhere; the master then runs it."
    if found.members and not now.recipe and not listener.replica_position:
        yield "Local data does not move with the service: each host uses what is on its own disks."
    yield from _of_recipe(now)
    if proof.can_drill(cluster):
        count = sum(node.prio != 0 for node in cluster.hosts)
        yield f"A drill then moves the service to each standby and back, which interrupts it {count} times."
        if not ports:
            yield "No common service port was found, so nothing checks that clients are served: give --service-port."
    if not listener.cloud_ip:
        yield "If clients need an address that moves between the hosts, answer no, and give --virtual-ip."
        yield "The VMs keep running, and are not protected until you adopt them."
    elif len(cluster.hosts) == 2 and not listener.ping_target:
        yield "Without --ping-target, two hosts cannot tell which of them has lost the clients' network."


def _of_recipe(now: Situation) -> Iterator[str]:
    first, *others = now.cluster.hosts
    if now.recipe and now.recipe.name == postgresql.RECIPE:
        names = listed(node.name for node in others)
        yield f"The database of {first.name} is kept. On {names}, the database is set aside and replaced by a copy."
        yield "PostgreSQL is restarted, and writes wait for the first copy."
        yield "Give all hosts the same postgresql.conf and pg_hba.conf: they are not copied."
        if len(others) == 1 and not now.cluster.listener.single_copy_after_s:
            yield "Writes also wait while one host is down, unless you give --single-copy-after-s."
    elif now.recipe:
        yield f"The recipe stops, starts or restarts {listed(now.recipe.units)} on every host."
        yield from (filled(note, now.recipe.values(now.cluster, first)) for note in now.recipe.notes)
