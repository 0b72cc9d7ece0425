"""Find the nodes that Pacemaker could not fence. Its scheduler assumes that any device fences any node. Pure.

A fencing level needs all of its devices, and fence_kdump never counts. Diskless SBD needs stonith-watchdog-timeout, and
does not count with two_node, where the survivor resets itself.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from coroctl.sources.managers.pacemaker.elements import find, has_flag, option
from coroctl.sources.managers.pacemaker.placement import is_not_opted_in, negative_scores

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from xml.etree.ElementTree import Element

    from coroctl.sources.managers.pacemaker.elements import Found


class _Device(NamedTuple):
    name: str
    targets: set[str] | None
    """In lower case; None if only the device itself can list them."""
    is_disabled: bool
    users: set[str]
    """The nodes that may use it. It need not be started for that."""
    is_watchdog: bool


def has_no_means(configuration: Element) -> bool:
    """Whether there is neither a device nor SBD. With fencing enabled, Pacemaker then starts nothing."""
    return not _has_watchdog(configuration) and configuration.find("resources//*[@class='stonith']") is None


def has_only_watchdog(configuration: Element) -> bool:
    agents = {one.get("type") for one in configuration.iterfind("resources//*[@class='stonith']")}
    return _has_watchdog(configuration) and agents <= {"fence_watchdog", "fence_kdump"}


def problems(told: Element, configuration: Element) -> Iterator[tuple[str, str]]:
    """Yield the reason and the name of each node that cannot be fenced."""
    members = {one.get("name", ""): has_flag(one, "online") for one in told.iterfind("nodes/node[@type='member']")}
    found = (one for one in find(told) if one.parts[0].get("resource_agent", "").startswith("stonith:"))
    # fence_kdump succeeds only while the node writes a crash dump.
    found = (one for one in found if one.parts[0].get("resource_agent") != "stonith:fence_kdump")
    devices = [_device(one, told, configuration, {*members}) for one in found]
    timeout = _property(configuration, "fencing-watchdog-timeout", "stonith-watchdog-timeout")
    if not (_has_watchdog(configuration) and re.search("[1-9]", timeout)):
        devices = [one for one in devices if not one.is_watchdog]
    elif not any(one.is_watchdog for one in devices):
        devices.append(_Device("watchdog", None, is_disabled=False, users={*members}, is_watchdog=True))
    for node in told.iterfind("nodes/node"):
        name = node.get("name", "")
        peers = members.keys() - {name}
        if not peers or node.get("id_as_resource") or node.get("type") == "ping":
            continue  # A guest node is fenced by stopping its VM or container.
        peers = {peer for peer in peers if members[peer]} or peers
        obstacles = [_obstacle(name, peers, devices, levels) for levels in _topologies(name, told, configuration)]
        if why := max((one for one in obstacles if one != "fence-missing"), default="fence-missing"):
            yield "watchdog-unused" if not devices and _has_watchdog(configuration) else why, name


def _obstacle(node: str, peers: set[str], devices: Sequence[_Device], levels: Sequence[set[str]]) -> str:
    fitting = [one for one in devices if one.targets is None or node.lower() in one.targets]
    enabled = [one for one in fitting if not one.is_disabled]
    usable = [one for one in enabled if one.users & peers]
    for why, left in (("fence-missing", fitting), ("fence-disabled", enabled), ("fence-banned", usable)):
        if not left or (levels and not any(level <= {one.name for one in left} for level in levels)):
            return why
    return ""


def _topologies(node: str, told: Element, configuration: Element) -> list[list[set[str]]]:
    """Return the devices of each level, for each fencing topology that may be the node's."""
    own = (one for each in told.iterfind("node_attributes/node") if each.get("name") == node for one in each)
    attributes = {(one.get("name"), one.get("value")) for one in own}
    levels = configuration.findall("fencing-topology/fencing-level")
    matching = [one for one in levels if one.get("target") == node] or [
        one for one in levels if (one.get("target-attribute"), one.get("target-value")) in attributes
    ]
    # A host's regular expressions are not run here, so each pattern counts whose devices could fence the node.
    patterns = set() if matching else {one.get("target-pattern") for one in levels} - {None}
    groups = [[one for one in levels if one.get("target-pattern") == pattern] for pattern in patterns] or [matching]
    return [[{*one.get("devices", "").split(",")} for one in group] for group in groups]


def _device(one: Found, told: Element, configuration: Element, members: set[str]) -> _Device:
    definitions = {each.get("id", ""): each for tag in ("primitive", "template") for each in configuration.iter(tag)}
    template = definitions[one.name].get("template", "") if one.name in definitions else ""
    own = [definitions[name] for name in (one.name, template) if name in definitions]
    sets = [each for definition in own for each in definition.iterfind("instance_attributes")]
    listed, mapped, check = (option(configuration, sets, f"pcmk_host_{what}") for what in ("list", "map", "check"))
    targets = {*re.findall(r"[^\s,;]+", listed.lower()), *re.findall(r"(?:^|[\s;])([^\s;:=]+)[:=]", mapped.lower())}
    banned = {ban.get("node") for ban in negative_scores(one.names, told)}
    return _Device(
        one.name,
        targets if check == "static-list" or (targets and not check) else None,
        any(each.get("target_role", "").lower() == "stopped" for each in (*one.around, *one.parts)),
        set() if is_not_opted_in(one.names, told, configuration) else members - banned,
        one.parts[0].get("resource_agent") == "stonith:fence_watchdog",
    )


def _has_watchdog(configuration: Element) -> bool:
    return _property(configuration, "have-watchdog").lower() in ("true", "yes", "on", "y", "1")


def _property(configuration: Element, *names: str) -> str:
    return option(configuration, configuration.iterfind("crm_config/*"), *names)
