"""Finds what is wrong with the service's units. The daemon, init, lint and --check-config all ask here."""

from __future__ import annotations

import asyncio
import re
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.cluster import unit_names
from coroctl.daemon.service import drop_ins
from coroctl.daemon.service.members import Member, Members, resolve
from coroctl.daemon.service.systemctl import ServiceError, names

if TYPE_CHECKING:
    from collections.abc import Iterator

_COMMAND = re.compile(r"argv\[\]=(.*?) ; ignore_errors=")
_ENGINE = re.compile(
    r"(?<![\w.-])(docker|podman|nerdctl|ctr)(?:-compose)?\s(?:[^;&|]*\s)?(?:run|start|up|play)\b([^;&|]*)"
)
_IN_THE_UNIT = re.compile(r"--cgroups[= ](split|disabled)\b")
_STARTS_UNIT = re.compile(r"\bsystemctl\s+(?:--?[\w=-]+\s+)*(?:re)?start\s+(?:--?[\w=-]+\s+)*([\w:.@\\-]+)")


class Fault(Enum):
    """The kind of a problem. The names are the codes of the daemon's warnings."""

    BAD_UNIT = "the service cannot be started on this node"
    UNGUARDED = "the service can run on two nodes at once"
    STARTS_AT_BOOT = "the boot starts a member before the daemon can hold it back"
    STILL_MOUNTED = "a member cannot be unmounted"
    NOTE = "no standing alarm"


class Problem(NamedTuple):
    fault: Fault
    text: str
    """What is wrong, and the remedy."""


def examine(service: str) -> tuple[Members, tuple[Problem, ...]]:
    """Return the members of the configured service on this host, and their problems. This blocks, and raises nothing.

    Where systemd does not run, as in a chroot, there is nothing to say.
    """
    if not service or not drop_ins.UNITS.is_dir():
        return Members(), ()
    try:
        found = asyncio.run(resolve(unit_names(service)))
    except ServiceError as error:
        return Members(), (Problem(Fault.NOTE, f"the units of the service were not checked: {error}"),)
    return found, tuple(problems(found))


def examine_standby(standby: str, service: str) -> tuple[Problem, ...]:
    """Return the problems of `standby_service` on this host. It may start at boot, since no node boots as master."""
    found, there = examine(standby)
    if refusal := standby_refusal(found, examine(service)[0]) if found.members or found.refusal else "":
        return (Problem(Fault.BAD_UNIT, refusal),)
    return tuple(one for one in there if one.fault in (Fault.BAD_UNIT, Fault.UNGUARDED))


def standby_refusal(standby: Members, service: Members) -> str:
    """Return why these units cannot be the standby service; "" if they can."""
    if both := next((name for name in standby.names if name in service.names), ""):
        return f"{both} is a member of both service and standby_service"
    if disk := next((member.name for member in standby.members if member.shared_disk), ""):
        return f"{disk} of standby_service is a block device that all standbys would mount: let the boot mount it"
    return standby.refusal


def problems(found: Members) -> Iterator[Problem]:
    if found.refusal:
        yield Problem(Fault.BAD_UNIT, found.refusal)
    for member in found.members:
        unit = member.unit
        if unit.LoadState != "loaded":
            yield Problem(Fault.BAD_UNIT, f"{unit.Id} cannot be started here: {unit.LoadState}")
            continue
        if drop_ins.is_overridden(unit):
            yield Problem(Fault.BAD_UNIT, drop_ins.unheeded(unit))
        if member.boot:
            yield at_boot(member)[0]
        for text in _escapes(member, found):
            yield Problem(Fault.UNGUARDED, f"{unit.Id} {text}")
        if unit.PrivateTmp == "yes":
            yield Problem(Fault.NOTE, f"{unit.Id} has PrivateTmp=yes, and does not see the lock files")


def at_boot(member: Member) -> tuple[Problem, str]:
    """Return the problem of a member that the boot starts, and the unit to disable, if that is the remedy."""
    name, unit, remedy = member.name, "", ""
    in_fstab = name.endswith(".mount") and Path(member.unit.FragmentPath).is_relative_to("/run/systemd/generator")
    if in_fstab and not member.boot.endswith(".service"):
        remedy = "give it the option noauto in /etc/fstab, and no automount"
    elif member.boot.endswith(".target") and member.wanted:
        remedy = f"remove its link from /etc/systemd/system/{member.boot}.wants"
    else:
        unit = name if member.boot.endswith(".target") else member.boot
    text = f"{name} is enabled at boot, and would start on a standby: {remedy or f'systemctl disable {unit}'}"
    return Problem(Fault.STARTS_AT_BOOT, text), unit


def _escapes(member: Member, found: Members) -> Iterator[str]:
    """Yield the ways in which a member's work would outlive the kill, or its unmount would not be real."""
    unit = member.unit
    for command in _COMMAND.findall(f"{unit.ExecStartPre}\n{unit.ExecStart}\n{unit.ExecStartPost}"):
        engine = _ENGINE.search(command)
        if engine and not _IN_THE_UNIT.search(engine[0]):
            yield f"runs a {engine[1]} container outside its control group: use podman run --cgroups=split"
        for other in _STARTS_UNIT.findall(command):
            if other not in found.names and f"{other}.service" not in found.names:
                yield f"starts {other}, which is not a member of the service: add it to the key service"
    if unit.Accept == "yes":
        yield "starts a unit for each connection (Accept=yes), which cannot be killed with it: use Accept=no"
    for other in names(unit.Triggers) if unit.Accept != "yes" else ():
        if other not in found.names:
            yield f"starts {other}, which is not a member of the service: add it to the key service"
    if member.shared_disk and unit.LazyUnmount == "yes":
        yield "has LazyUnmount=yes, so the disk can stay in use after the unmount: remove that setting"
