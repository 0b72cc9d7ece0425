"""A node that returns after a recovery warns if the VM used an image there that the inventory never had."""

from __future__ import annotations

import contextlib
from functools import partial

import pytest

from coroctl.daemon.hypervisor import wrong_images
from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
from coroctl.daemon.hypervisor.node_hypervisor import NodeHypervisor
from coroctl.daemon.hypervisor.wrong_images import RecoveryJudge
from coroctl.decision.lease_types import NOBODY
from coroctl.decision.vms.actions import VmCommand
from coroctl.decision.vms.events import Done
from coroctl.decision.vms.inventory import MOVED_LIVE, Inventory, Move
from coroctl.decision.vms.types import NOTHING, shortened
from coroctl.model import NodeId
from tests.daemon.hypervisor.optional_libvirt import needs_libvirt
from tests.daemon.hypervisor.test_identity import VM, virsh
from tests.daemon.hypervisor.test_node_hypervisor import URI, Received, ordered, route
from tests.daemon.hypervisor.test_regular_reading import warnings

__all__ = ["virsh"]

HERE = NodeId(1)
THERE = NodeId(2)


def on(*images):
    disks = "".join(
        f"<disk><source file='/{image}'/><target dev='vd{letter}'/></disk>"
        for image, letter in zip(images, "ab", strict=False)
    )
    return VM.xml.replace("</domain>", f"<devices>{disks}</devices></domain>")


def before(xml):
    return Inventory(vms={"vm1": VM._replace(xml=xml, seen_on=HERE)})


def after(xml, why="fenced", source=HERE):
    moves = (Move(NOTHING, "vm1", source, NOBODY, why, 0), Move(NOTHING, "vm1", NOBODY, THERE, "recovered", 0))
    return Inventory(vms={"vm1": VM._replace(xml=xml, node=THERE, seen_on=THERE)}, moves=moves)


@pytest.mark.parametrize(
    ("stored", "here", "now", "is_replaced", "is_missed"),
    [
        pytest.param(on("base"), on("overlay"), after(on("base")), False, True, id="a snapshot"),
        pytest.param(on("overlay"), on("base"), after(on("overlay")), False, True, id="a commit"),
        pytest.param(on("base"), on("base", "new"), after(on("base")), False, True, id="a new disk"),
        pytest.param(on("base"), on("overlay"), after(on("later")), False, True, id="both have moved"),
        pytest.param(on("overlay"), on("overlay"), after(on("base")), True, True, id="stored only on this node"),
        pytest.param(on("base"), on("base"), after(on("later")), False, False, id="the next owner has moved it"),
        pytest.param(on("base"), on("overlay"), after(on("overlay")), False, False, id="this replica was behind"),
        pytest.param(on("base", "old"), on("base"), after(on("base", "old")), False, False, id="a detached disk"),
        pytest.param(on("base"), on("other"), after(on("base"), MOVED_LIVE), False, False, id="moved, not recovered"),
        pytest.param(on("base"), on("other"), after(on("base"), source=3), False, False, id="never the owner"),
    ],
)
def test_only_an_image_that_the_recovery_lacked_counts(stored, here, now, is_replaced, is_missed):
    judge = RecoveryJudge()
    judge.follow(before(stored), HERE, is_replaced=False)
    judge.follow(now, HERE, is_replaced=is_replaced)
    assert judge.has_missed_an_image(now.vms["vm1"], here) is is_missed


@contextlib.asynccontextmanager
async def daemon(folder, inventory):
    received = Received()
    side = NodeHypervisor(received.tell, received.note, route, lambda: 60, folder, partial(Libvirt, uri=URI))
    side.knows(inventory.vms)
    side.follow_inventory(inventory, HERE, is_replaced=False)
    side.begin()
    try:
        yield side, received
    finally:
        await side.close()


@needs_libvirt
@pytest.mark.thorough
async def test_the_warning_outlasts_a_restart_and_ends_with_the_archive(virsh, tmp_path, monkeypatch):
    def of_the_archive(received):
        return [text for text in warnings(received) if "outdated disk image" in text]

    monkeypatch.setattr(wrong_images, "LOOK_S", 0.01)
    virsh.defineXML(on("overlay"))
    inventory = after(on("base"))
    async with daemon(tmp_path, inventory) as (side, received):
        assert await ordered(side, received, VmCommand.DESTROY, inventory.vms["vm1"]) == Done(7)
        (archive,) = (tmp_path / "kept").iterdir()
        (warning,) = await received.until(lambda: of_the_archive(received))
    assert warning.endswith(f"{archive}, then delete that file")
    installed = warning.replace(str(tmp_path), "/var/lib/corolistener").replace("vm1", "a-name-of-usual-length")
    assert shortened(installed) == installed
    async with daemon(tmp_path, inventory) as (_, received):
        assert await received.until(lambda: of_the_archive(received)) == [warning]
        archive.unlink()
        await received.until(lambda: not of_the_archive(received))
