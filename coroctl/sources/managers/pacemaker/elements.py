"""The elements of crm_mon's XML and of the CIB, as the other Pacemaker modules need them. Pure."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.placement import INFINITY

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence
    from xml.etree.ElementTree import Element

PROMOTED: Final = ("promoted", "master")
UNPROMOTED: Final = ("unpromoted", "slave")
"""Pacemaker 2.0 has the second word of each pair."""
_UNDER_WAY: Final = {
    "starting": "starting",
    "promoting": "starting",
    "stopping": "stopping",
    "migrating": "moving",
    "demoting": "moving",
}
"""crm_mon shows a pending action in place of the role. The attribute `pending` is only for a monitor."""
SETTLE_S: Final = 5
"""For this long after an action or a change of the configuration, the next action may not be recorded yet."""
_PENDING: Final = "193"
"""The result of an action that has not ended."""


class Found(NamedTuple):
    """A primitive with all its instances, or a bundle with all its replicas."""

    name: str
    around: tuple[Element, ...]
    """The clone and the group that contain it, the outermost first; or the bundle itself."""
    instances: list[list[Element]]
    """The <resource> elements of each instance. Only a bundle's replica has several."""
    histories: tuple[tuple[str, Element], ...] = ()
    """The name of a node, and a <resource_history> on it."""

    def actions(self, nodes: Collection[str]) -> list[Element]:
        return [action for node, history in self.histories if node in nodes for action in history]

    @property
    def is_replicated(self) -> bool:
        return any(one.tag in ("clone", "bundle") for one in self.around)

    @property
    def parts(self) -> list[Element]:
        return [part for instance in self.instances for part in instance]

    @property
    def names(self) -> set[str]:
        """The IDs by which constraints and failures can refer to it."""
        return {id_of(one) for one in (*self.around, *self.parts)}


def find(told: Element) -> list[Found]:
    found: dict[str, Found] = {}

    def visit(element: Element, around: tuple[Element, ...]) -> None:
        name = id_of(element)
        if element.tag == "bundle":
            found[name] = Found(name, (element,), [one.findall("resource") for one in element.iterfind("replica")])
        elif element.tag in ("clone", "group") and len(around) < 2:
            for child in element:
                visit(child, (*around, element))
        elif element.tag == "resource" and (
            has_flag(element, "active") or not has_flag(element, "orphaned", "removed")
        ):
            found.setdefault(name, Found(name, around, [])).instances.append([element])

    for element in told.iterfind("resources/*"):
        visit(element, ())
    histories: dict[str, list[tuple[str, Element]]] = {}
    for node in told.iterfind("node_history/node"):
        for history in node:
            histories.setdefault(id_of(history), []).append((node.get("name", ""), history))
    return [
        one._replace(histories=tuple(each for name in one.names for each in histories.get(name, ())))
        for one in found.values()
        if one.parts
    ]


def id_of(element: Element) -> str:
    """Return the ID without the number of a clone's instance."""
    return element.get("id", "").partition(":")[0]


def has_flag(element: Element, *flags: str) -> bool:
    return any(element.get(flag) == "true" for flag in flags)


def hosts_of(instance: Sequence[Element]) -> list[str]:
    """Return where an instance runs. For a bundle's replica, that is the node of its container."""
    containers = [part for part in instance if part.get("resource_agent", "").endswith((":docker", ":podman", ":rkt"))]
    return [node.get("name", "") for part in containers or instance for node in part.iterfind("node")]


def has_role(instance: Sequence[Element], roles: tuple[str, ...]) -> bool:
    return any(part.get("role", "").lower() in roles for part in instance)


def doing(part: Element) -> str:
    """Return the state that a pending action gives the resource; empty if there is none."""
    return _UNDER_WAY.get(part.get("role", "").lower(), "")


def score(text: str) -> int:
    try:
        return int(text.upper().replace("INFINITY", str(INFINITY)))
    except ValueError:
        return 0


def seconds(text: str) -> float | None:
    """Return a time such as ``Mon Dec 21 12:00:10 2026`` in seconds, taking it as UTC."""
    try:
        return datetime.strptime(f"{text} +0000", "%a %b %d %H:%M:%S %Y %z").timestamp()
    except ValueError:
        return None


def _has_just_changed(told: Element) -> bool:
    """Whether the configuration has changed, or an action has ended, within SETTLE_S before crm_mon's report."""
    if (now := reported_at(told)) is None:
        return False
    moments = [seconds(one.get("time", "")) for one in told.iterfind("summary/last_change")]
    for one in told.iterfind("node_history//operation_history"):
        begun, took_ms = seconds(one.get("last-rc-change", "")), score(one.get("exec-time", "").removesuffix("ms"))
        moments.append(None if begun is None else begun + took_ms / 1000)
    return any(moment is not None and abs(now - moment) <= SETTLE_S for moment in moments)


def reported_at(told: Element) -> float | None:
    return next((seconds(one.get("time", "")) for one in told.iterfind("summary/last_update")), None)


def is_in_transition(told: Element) -> bool:
    """Whether Pacemaker is at work, so that a resource may be waiting for any other action."""
    is_probing = told.find(f"node_history//operation_history[@task='probe'][@rc='{_PENDING}']") is not None
    return is_probing or any(map(doing, told.iterfind("resources//resource"))) or _has_just_changed(told)


def option(configuration: Element, sets: Iterable[Element], *names: str) -> str:
    """Return the first value that these sets of the CIB give to one of the names; empty if there is none."""

    def resolved(one: Element) -> Element:
        if (name := one.get("id-ref")) is None:
            return one
        return next((each for each in configuration.iter(one.tag) if each.get("id") == name), one)

    pairs = (pair for each in sets for pair in resolved(each).iter("nvpair"))
    return next(
        (resolved(one).get("value", "") for one in pairs if one.get("name", resolved(one).get("name")) in names), ""
    )
