"""Turn the options and the survey into a plan: corosync.conf, the steps, the way back, and a summary of them."""

from __future__ import annotations

import re
import secrets
from pathlib import Path
from typing import TYPE_CHECKING, Final

from coroctl.conf import virtual_ips
from coroctl.conf.cluster import read_cluster
from coroctl.conf.document import Document
from coroctl.conf.files import DEFAULT_FILE, STATE
from coroctl.conf.lease_length import with_fitting_timing
from coroctl.conf.rules.schema import value_problem
from coroctl.conf.schema import IHTTPD_PORTS, SECTIONS
from coroctl.conf.settable import with_replication
from coroctl.daemon.service import unit_checks
from coroctl.model import NodeId
from coroctl.setup import address_devices, timing
from coroctl.setup.answers import SECTION, Refused, insist, insist_guarded, option_of, priorities
from coroctl.setup.hosts import checks, network, packages, postgresql, taken_address, undo
from coroctl.setup.hosts.ports import TITLE as PORT_TRIAL
from coroctl.setup.hosts.record import FORMAT, Plan, former
from coroctl.setup.hosts.summary import summary
from coroctl.setup.hosts.survey import glob_word, obstacles
from coroctl.setup.keepalived import move
from coroctl.setup.keepalived.over_ssh import BACK, Takeover
from coroctl.setup.keepalived.translation import wrappers
from coroctl.setup.new_file import is_sound, with_devices, with_node_keys, with_section
from coroctl.setup.next_steps import Situation, steps_of
from coroctl.setup.steps import Action, Copy, Phase, Run, Step, Write
from coroctl.setup.waiting import FROM_KEEPALIVED, PLAIN
from coroctl.shell_commands import word
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.daemon.service.members import Members
    from coroctl.recipes.recipe import Recipe
    from coroctl.setup.hosts.survey import Facts
    from coroctl.setup.options import Options

_DECISIVE: Final = ("recipe", "prio", "ihttpd_port", "from_keepalived", "keepalived_instance", "second_link")
_FOR_CLIENTS: Final = {"cloud_ip", "cloud_ip_dev", "cloud_mask", "manager_conf", "service", "standby_service"}
"""With any of these keys, the user means to have a virtual IP."""
_BASE: Final = """\
totem {{
  version: 2
  cluster_name: {name}
  config_version: 0
  crypto_cipher: aes256
  crypto_hash: sha256
}}

quorum {{
  provider: corosync_votequorum
}}

logging {{
  to_syslog: yes
}}

nodelist {{
{nodes}}}
"""
_NODE: Final = "  node {{\n    name: {}\n    nodeid: {}\n    ring0_addr: {}\n{}{}  }}\n"


def destinations(args: Options) -> list[str]:
    """Return what ssh connects to: the hosts, and then the witness."""
    return [*args.hosts, *((args.witness.addresses or (args.witness.name,)) if args.witness else ())]


def options_of(args: Options, hosts: Sequence[Facts]) -> dict[str, str]:
    """Return what identifies a set-up, however its hosts are reached."""
    names = [host.name for host in hosts]
    values: dict[str, str | list[str]] = {"hosts": names[: len(args.hosts)], "witness": names[len(args.hosts) :]}
    values |= args.keys
    values |= {key: getattr(args, key) for key in _DECISIVE} | {"prio": [f"{name}={n}" for name, n in args.prio]}
    return {key: ",".join(map(str, one)) if isinstance(one, list) else one for key, one in values.items() if one}


def plan_of(args: Options, recipe: Recipe | None, hosts: Sequence[Facts]) -> Plan:
    """Plan a new cluster. A witness is the last of the hosts. Raises Refused."""
    insist(text for host in hosts for text in obstacles(host))
    options, servers = options_of(args, hosts), hosts[: len(args.hosts)]
    takeover = Takeover(args, recipe, servers) if args.from_keepalived else None
    args = takeover.args if takeover else args
    keys = _keys(args, servers)
    virtual = [one.ip for one in virtual_ips.usable(keys.get("cloud_ip"))]
    new_ips = [ip for ip in virtual if not (takeover and takeover.manages(ip))]
    insist(text for ip in new_ips for text in checks.of_virtual_ip(hosts, ip))
    nodes = dict(zip(network.node_addresses(hosts, destinations(args), virtual), hosts, strict=True))
    second_link, link_lines = network.second_link(nodes, virtual, args.second_link)
    devices = _devices(keys, servers, takeover)
    if virtual:
        own = () if "cloud_ip_dev" in keys else servers[0].addresses
        keys |= {"cloud_ip": address_devices.with_devices(keys["cloud_ip"], own), "cloud_ip_dev": devices[0]}
    members = [host.members(keys.get("service", "")) for host in servers]
    if members[0].listed:  # `systemctl disable` removes an alias.
        keys["service"] = " ".join(members[0].listed)
    open_ports = _ports(recipe, servers, members[0], virtual)
    ports = args.ihttpd_port or open_ports[:IHTTPD_PORTS]
    insist(() if args.force else checks.of_ports(servers, ports, open_ports))
    shared_disk = any(found.has_shared_disk for found in members)
    conf = _conf(args, recipe, nodes, keys, devices, ports, second_link=second_link, shared_disk=shared_disk)
    document = Document.parse(conf.encode())
    now = Situation(read_cluster(document), next(iter(nodes)), recipe=recipe, forced=args.force)
    insist(_problems(now, nodes, members, forced=args.force))
    placed = (ip for ip in virtual_ips.usable(keys.get("cloud_ip")) if ip.ip in new_ips)
    insist(text for ip in placed for text in taken_address.problems(servers, devices, ip, forced=args.force))
    locks = "manager_conf" in keys
    problems = dict.fromkeys(problem for found in members for problem in unit_checks.problems(found, lock_files=locks))
    everywhere = members[0]._replace(members=tuple(one for found in members for one in found.members))
    insist_guarded(everywhere, list(problems), forced=args.force)

    lacking = [one for one in now.hosts if recipe and not all(map(nodes[one].has_file, recipe.programs))]
    more = dict.fromkeys(lacking, recipe.packages if recipe else "")
    wanted = {host.name: [*packages.missing(host), *more.get(one, "").split()] for one, host in nodes.items()}
    units = (*everywhere.names, *servers[0].members(keys.get("standby_service", "")).names)
    first = _first_host(now, conf, (FROM_KEEPALIVED if takeover else PLAIN).planned)
    steps = [Step(PORT_TRIAL, (), phase=Phase.PORTS), first, *(takeover.steps(now) if takeover else steps_of(now))]
    return Plan(
        secrets.token_hex(4),
        options,
        {host.name: address for address, host in nodes.items()},
        conf,
        (
            *summary(now, devices, wanted, members[0]),
            *timing.described(document, shared_disk=shared_disk),
            *(takeover.summary(now) if takeover else ()),
            *network.warnings(nodes),
            *link_lines,
        ),
        tuple(name for name, its in wanted.items() if "coroctl" in its),
        (*_preparation(now, packages.installation(nodes, more), steps), *_saving_service(now, steps, units)),
        (*([BACK] if takeover else []), *undo.steps_of(now)),
        FORMAT,
        args.force,
    )


def _keys(args: Options, servers: Sequence[Facts]) -> dict[str, str]:
    keys = dict(args.keys)
    try:
        ips = virtual_ips.parse(keys["cloud_ip"]) if "cloud_ip" in keys else ()
    except ValueError as error:
        raise Refused(f"--virtual-ip: {error}") from None
    if not ips:
        _insist_for_vms(args, servers)
    for key, value in keys.items():
        if key != "cloud_ip" and (problem := value_problem(SECTIONS[SECTION][key], value)):
            raise Refused(f"{option_of(key)}: {problem}")
    return keys


def _insist_for_vms(args: Options, servers: Sequence[Facts]) -> None:
    """Raise Refused unless the virtual IP was left out on purpose. An empty one may come from an unset variable."""
    if args.recipe or args.ihttpd_port or args.from_keepalived or args.keys.keys() & _FOR_CLIENTS:
        raise Refused("--hosts needs --virtual-ip")
    if names := listed(host.name for host in servers if not (host.has("libvirtd") or host.has("virtqemud"))):
        raise Refused(f"--hosts needs --virtual-ip; or, for a cluster that only runs VMs, install libvirt on {names}")


def _devices(keys: Mapping[str, str], servers: Sequence[Facts], takeover: Takeover | None) -> list[str]:
    """Return each host's device for the virtual IPs; an empty string if there are none."""
    if "cloud_ip" not in keys:
        return ["" for _ in servers]
    devices = [keys.get("cloud_ip_dev") or network.main_device(host, keys["cloud_ip"]) for host in servers]
    former = takeover.proposal.devices if takeover else {}
    return [former.get(place, device) for place, device in enumerate(devices)]


def _ports(recipe: Recipe | None, servers: Sequence[Facts], found: Members, virtual: Sequence[str]) -> list[int]:
    if recipe and recipe.name == postgresql.RECIPE:
        return [int(row[2]) for row in postgresql.clusters(servers[0])] or list(recipe.ports)
    return network.service_ports(servers, (*found.names, *(recipe.units if recipe else ())), virtual)


def _conf(
    args: Options,
    recipe: Recipe | None,
    nodes: Mapping[str, Facts],
    keys: Mapping[str, str],
    devices: Sequence[str],
    ports: list[int],
    *,
    second_link: Sequence[str],
    shared_disk: bool,
) -> str:
    name = re.split(r"[^A-Za-z0-9]", recipe.name if recipe else keys.get("service", ""))[0][:15] or "cluster"
    sections = (
        _NODE.format(
            host.name,
            number,
            address,
            f"    ring1_addr: {second_link[number - 1]}\n" if second_link else "",
            "    prio: 0\n    witness: on\n" if number > len(devices) else "",
        )
        for number, (address, host) in enumerate(nodes.items(), start=1)
    )
    document = Document.parse(_BASE.format(name=name, nodes="".join(sections)).encode())
    prios = priorities(read_cluster(document), dict(args.prio))
    document = with_section(document, {**(recipe.keys if recipe else {}), **keys}, prios, ports)
    document = with_fitting_timing(document, shared_disk=shared_disk)
    document = with_devices(document, {place: one for place, one in enumerate(devices) if one != devices[0]})
    if not read_cluster(document).listener.replica_position:  # With it, the recipe says which hosts have a copy.
        document = with_replication(document)
    data = with_node_keys(document, recipe.node_keys if recipe else {}).render()
    if not is_sound(data, Path("corosync.conf")):
        raise Refused("these options would produce a corosync.conf with errors")
    return data.decode()


def _problems(now: Situation, nodes: Mapping[str, Facts], members: Sequence[Members], *, forced: bool) -> Iterator[str]:
    for host in nodes.values():
        yield from checks.of_node(host, now.cluster)
    coming = (wrappers.CHECK, *((*now.recipe.paths, *now.recipe.units) if now.recipe else ()))
    for number, address in enumerate(now.hosts, start=1):
        yield from checks.of_server(nodes[address], now.cluster, NodeId(number), coming)
        if now.recipe:
            yield from checks.of_recipe(nodes[address], now.recipe)
    yield from checks.of_mounts({nodes[one].name: found for one, found in zip(now.hosts, members, strict=True)})
    if sum(node.prio != 0 for node in now.cluster.hosts) < 2:
        yield "a failover needs two hosts with a priority above 0"
    if now.recipe and now.recipe.name == postgresql.RECIPE:
        yield from postgresql.problems([nodes[address] for address in now.hosts], forced=forced)
        if now.cluster.nodes[0].prio == 0:
            yield "the first host has the database, so its priority cannot be 0"


def _first_host(now: Situation, conf: str, planned: str) -> Step:
    """Return the step that gives the first host corosync.conf, and makes new keys."""
    commands = (Run((now.here,), command) for command in ("corosync-keygen", "coroctl keygen --force"))
    files = (Write((now.here,), path, conf) for path in (DEFAULT_FILE, planned))
    return Step("write the configuration and create the keys", (*files, *commands))


def _preparation(now: Situation, installation: Step, steps: Sequence[Step]) -> Iterator[Step]:
    """Yield the installation, and the step that saves what `steps` change, including the packages' own files."""
    nodes = (*now.hosts, *now.witnesses)
    daemons = Run(nodes, former("save_units", ("corosync.service", "corolistener.service")))
    if installation.actions:  # Debian starts corosync at once.
        yield installation._replace(actions=(daemons, *installation.actions))
    actions = [action for step in steps for action in step.actions]
    paths = (
        STATE,
        *(one.target or one.path for one in actions if isinstance(one, Copy)),
        *(one.path for one in actions if isinstance(one, Write)),
    )
    patterns = (path for step in steps for path in step.files)
    saving = (
        Run(nodes, former("save_files", map(word, dict.fromkeys(paths)))),
        Run(now.hosts, former("save_files", map(glob_word, patterns))),
    )
    yield Step("save the current files and units", (daemons, *saving))


def _saving_service(now: Situation, steps: Sequence[Step], units: Sequence[str]) -> list[Step]:
    """Return the steps with one more, which saves the service's state just before its first stop."""
    names = dict.fromkeys((*units, *(unit for step in steps for unit in step.units)))
    commands = (
        former("forget_service"),
        former("save_units", map(word, names)),
        former("save_files", map(glob_word, now.recipe.changes if now.recipe else ())),
    )
    saving = Step("note where the service runs", tuple(Run(now.hosts, line) for line in commands), phase=Phase.SAVE)
    place = [step.phase for step in steps].index(Phase.LEAVE)
    return [*steps[:place], saving, *steps[place:]]


def new_problems(plan: Plan, hosts: Sequence[Facts], *, is_untouched: bool) -> Iterator[str]:
    """Repeat those checks of a stored plan that the set-up's own work cannot have made fail."""
    cluster, by_name = plan.cluster, {host.name: host for host in hosts}
    listener, servers = cluster.listener, [by_name[node.name] for node in cluster.hosts]
    devices = [node.cloud_ip_dev or listener.cloud_ip_dev for node in cluster.hosts]
    for ip in virtual_ips.usable(listener.cloud_ip):
        if all(own.address != ip.ip for host in servers for own in host.addresses):
            yield from taken_address.problems(servers, devices, ip, forced=plan.forced)
        elif is_untouched and "from_keepalived" not in plan.options:
            yield from checks.of_virtual_ip(hosts, ip.ip)
    yield from checks.of_mounts({host.name: host.members(plan.options.get("service", "")) for host in servers})
    if is_untouched and plan.options.get("recipe") == postgresql.RECIPE:
        yield from postgresql.problems(servers, forced=plan.forced)


def with_force(plan: Plan) -> Plan:
    """Return the plan as if it had been made with --force."""

    def forced(action: Action) -> Action:
        if isinstance(action, Run) and action.command.startswith((checks.trial_command(), move.TRY)):
            return action._replace(command=f"{action.command} --force")
        return action

    steps = (step._replace(actions=tuple(map(forced, step.actions))) for step in plan.steps)
    return plan if plan.forced else plan._replace(steps=tuple(steps), forced=True)
