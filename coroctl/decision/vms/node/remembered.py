"""What a node keeps on its disk about VMs: which it owns, has paused (M4), or has found renamed or undefined (M12).

`RememberedVms.managed` holds three kinds of entries: NAME, NAME/UUID for a renamed VM, and for an undefined VM
/NAME/UUID/EPOCH/SEQ/DIGEST/GONE. libvirt allows no slash in a name, so a release ignores a kind that it does not know.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import RememberedVms, StoreRememberedVms
from coroctl.decision.vms.state import UndefinedVm
from coroctl.decision.vms.types import Position

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext

STORE_AGAIN_US = SECOND
UNDEFINED_ENTRY = re.compile(
    r"/(?P<name>[^/]+)/(?P<uuid>[^/]+)/(?P<epoch>\d+)/(?P<seq>\d+)/(?P<digest>\d+)/(?P<gone>[01])"
)


def uuids(remembered: RememberedVms) -> dict[str, str]:
    """M12: return the UUIDs of the renamed VMs, which a node without an inventory could not find otherwise."""
    return dict(entry.split("/") for entry in remembered.managed if entry.count("/") == 1)


def read_undefined(remembered: RememberedVms) -> dict[str, UndefinedVm]:
    """M12 (c): return the stored notes about undefined VMs, by name."""
    matches = filter(None, map(UNDEFINED_ENTRY.fullmatch, remembered.managed))
    return {match["name"]: _make_note(match) for match in matches}


def _make_note(match: re.Match[str]) -> UndefinedVm:
    grant = Position(int(match["epoch"]), int(match["seq"]))
    return UndefinedVm(match["uuid"], grant, int(match["digest"]), is_gone=match["gone"] == "1")


def _format_note(name: str, note: UndefinedVm) -> str:
    return f"/{name}/{note.uuid}/{note.grant.epoch}/{note.grant.seq}/{note.xml_digest}/{int(note.is_gone)}"


def names(remembered: RememberedVms) -> frozenset[str]:
    return frozenset(entry for entry in remembered.managed if "/" not in entry)


def forget_paused(ctx: VmStepContext, name: str) -> None:
    """Remove the note that corolistener has paused the VM."""
    remembered = ctx.local.remembered
    if name in remembered.paused:
        ctx.local = ctx.local._replace(remembered=remembered._replace(paused=remembered.paused - {name}))


def _collect_entries(ctx: VmStepContext) -> RememberedVms:
    """Return what is to be remembered now. Only an inventory that is up to date changes the names."""
    local = ctx.local
    paused = local.remembered.paused
    if replication.caught_up(ctx) and not ctx.facts.suspended:
        own = {vm.name for vm in ctx.inventory.owned(ctx.instance.node)}
        paused -= ctx.inventory.vms.keys() - own
        renamed = {f"{name}/{domain.uuid}" for name, domain in local.renamed.items() if name in own or name in paused}
        entries = own | renamed
    else:
        entries = {entry for entry in local.remembered.managed if not entry.startswith("/")}
    undefined = {_format_note(name, note) for name, note in local.undefined.items()}
    return RememberedVms(frozenset(entries | undefined), paused)


def store_remembered(ctx: VmStepContext) -> None:
    """Store the names on the disk if they have changed. A pause is stored before it is commanded."""
    local = ctx.local._replace(remembered=_collect_entries(ctx))
    if local.remembered != ctx.local.remembered:
        ctx.local = local
    if local.storing or local.remembered == local.stored or not ctx.is_due(local.store_again_at):
        return
    number = ctx.number()
    ctx.local = local._replace(storing=number, storing_what=local.remembered)
    ctx.do(StoreRememberedVms(number, local.remembered))


def remembered_stored(ctx: VmStepContext, number: int, *, well: bool) -> None:
    """Record that the names are stored, or must be stored again."""
    local = ctx.local
    if number != local.storing:
        return
    if well:
        ctx.local = local._replace(storing=0, stored=local.storing_what)
    else:
        ctx.local = local._replace(storing=0, store_again_at=ctx.now + STORE_AGAIN_US)
