"""Makes the corosync.conf of a lab: the default one, or a given file with this lab's addresses put in."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.conf.document import Document
from coroctl.conf.lease_length import with_fitting_timing
from coroctl.conf.schema import PRIVILEGED_PORT
from coroctl.errors import ConfigError
from coroctl.lab import manager_stub
from coroctl.lab.fencing import fencing
from coroctl.lab.vms import vms

if TYPE_CHECKING:
    from coroctl.lab.lifecycle import Wanted
    from coroctl.lab.plan import NodePlan, Plan

PRIORITIES = (100, 40, 10)
"""Priorities of the first nodes. The next ones have 9, 8 ... and, when those are used up, 1."""


TRANSPORTS = ("knet", "udp", "udpu")


def names_in(template: Document) -> tuple[tuple[str, int], ...]:
    """Return (name, node ID) of each node that a file lists. A node without a name is called after its position."""
    names = []
    for position, section in enumerate(template.sections("nodelist.node"), 1):
        nodeid = section.get("nodeid") or str(position)
        if not nodeid.isdigit():
            raise ConfigError(template.file, section.line, f"nodeid {nodeid!r} is not a number")
        names.append((section.get("name") or f"node{position}", int(nodeid)))
    if not names:
        raise ConfigError(template.file, 0, "no node in nodelist: a lab takes its nodes from there")
    return tuple(names)


def default_conf(plan: Plan, wanted: Wanted) -> bytes:
    """Return the file of a lab that was given none. With corolistener it names a service, which every node has."""
    # Without the coefficient 0 corosync adds 650 ms to the token for the third node and each further one.
    token = f"  token: {wanted.token_ms}\n  token_coefficient: 0\n" if wanted.token_ms else ""
    plain = plan.pacemaker or plan.bare
    nodes = "".join(
        _node_block(node, None if plain else _prio(position), _links(plan, wanted.transport, node.addresses))
        for position, node in enumerate(plan.nodes)
    )
    data = f"""\
totem {{
  version: 2
  cluster_name: VMmanager
  config_version: 1
  transport: {wanted.transport}
{token}}}

quorum {{
  provider: corosync_votequorum
  expected_votes: {len(plan.nodes)}
}}

nodelist {{
{nodes}}}

logging {{
  to_syslog: yes
  to_logfile: yes
  logfile: /var/log/corosync/corosync.log
  timestamp: hires
}}

{"" if plain else _sections(wanted, plan)}""".encode()
    if not wanted.listener:
        return data
    return with_fitting_timing(Document.parse(data), shared_disk=plan.service is not None).render()


def _sections(wanted: Wanted, plan: Plan) -> str:
    if plan.recipe and not wanted.listener:
        return ""  # as on a cluster on which coroctl init is still to be run
    port = plan.recipe.lab.port if plan.recipe else plan.service.port if plan.service else manager_stub.PORT
    ports = (plan.recipe and plan.recipe.ports) or (port,)
    rows = "".join(f"  port{number}: {port}\n" for number, port in enumerate(ports))
    ihttpd = f"ihttpd {{\n  count: {len(ports)}\n{rows}}}\n\n" if wanted.listener else ""
    keys = _listener_keys(wanted, plan) if wanted.listener else ""
    return f"{ihttpd}corolistener {{\n  cloud_ip: {plan.cloud_ips}\n  cloud_ip_dev: eth0\n{keys}}}\n"


def _listener_keys(wanted: Wanted, plan: Plan) -> str:
    given = {"lease_ms": wanted.lease_ms, "heartbeat_ms": wanted.heartbeat_ms}
    timing = {name: value for name, value in given.items() if value is not None}
    service = (
        plan.recipe.keys if plan.recipe else {"service": plan.service.units if plan.service else manager_stub.UNIT}
    )
    pairs = {**service, "port": PRIVILEGED_PORT, **timing, **fencing.keys(plan), **vms.keys(plan)}
    return "".join(f"  {key}: {value}\n" for key, value in pairs.items())


def _links(plan: Plan, transport: str, addresses: tuple[str, ...]) -> tuple[str, ...]:
    """Return the addresses that corosync uses: only knet carries it over more than one network."""
    return addresses if transport == "knet" and len(plan.networks) > 1 else addresses[:1]


def _node_block(node: NodePlan, prio: int | None, addresses: tuple[str, ...]) -> str:
    rings = "".join(f"    ring{link}_addr: {address}\n" for link, address in enumerate(addresses))
    ours = "" if prio is None else f"    prio: {prio}\n    replication: on\n"
    ours = "    prio: 0\n    witness: on\n" if node.witness else ours
    return f"  node {{\n{rings}    name: {node.name}\n    nodeid: {node.nodeid}\n{ours}  }}\n"


def _prio(position: int) -> int:
    if position < len(PRIORITIES):
        return PRIORITIES[position]
    return max(PRIORITIES[-1] - (position - len(PRIORITIES) + 1), 1)


def filled_in(template: Document, plan: Plan) -> bytes:
    """Return the template with this lab's addresses in place of its own; everything else stays as it was written."""
    document = template
    for position, node in enumerate(plan.nodes):
        section = document.sections("nodelist.node")[position]
        links = sum(section.get(f"ring{link}_addr") is not None for link in range(8))
        if links > len(node.addresses):
            raise ConfigError(template.file, section.line, f"{links} links need as many networks (--networks {links})")
        for link, address in enumerate(node.addresses[: max(links, 1)]):
            section = document.sections("nodelist.node")[position]
            document = document.set_in(section, f"ring{link}_addr", address)
    if document.get("corolistener.cloud_ip") is not None:
        document = document.set("corolistener.cloud_ip", plan.cloud_ips)
    for number, section in enumerate(document.sections("totem.interface")):
        if section.get("bindnetaddr") is not None:
            subnet = plan.networks[min(number, len(plan.networks) - 1)].subnet
            document = document.set_in(section, "bindnetaddr", subnet.partition("/")[0])
    return document.render()
