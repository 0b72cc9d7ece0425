"""The block device that all nodes of a lab share: a loop device with ext4, over a file in the lab's folder.

The nodes share a kernel as well. A second mount therefore does no harm here; on a SAN it would destroy the file system.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from coroctl.errors import LabError
from coroctl.lab.host.run import attempt, run
from coroctl.lab.plan import Plan

DEVICE = "/dev/shared-disk"
"""The path of the device on every node."""

_BYTES = 1 << 30
"""The file is sparse: only what is written takes memory."""


def create(plan: Plan) -> None:
    image = _image(plan)
    with image.open("wb") as file:
        file.truncate(_BYTES)
    run(["mkfs.ext4", "-q", str(image)])
    run(["losetup", "--find", str(image)])


def device(plan: Plan) -> Path:
    """Return the path of the device on the host. LabError if the lab has none."""
    for loop, image in attached().items():
        if image == _image(plan):
            return loop
    raise LabError(f"lab {plan.name} has no shared disk")


def binds(plan: Plan) -> tuple[tuple[Path, str], ...]:
    """Return what a node mounts writable: (path on the host, path on the node)."""
    return ((device(plan), DEVICE),) if plan.service else ()


def attached() -> dict[Path, Path]:
    """Return the loop devices of all labs, each with its file."""
    found = {}
    for note in Path("/sys/block").glob("loop*/loop/backing_file"):
        with contextlib.suppress(OSError):  # released meanwhile
            image = Path(note.read_text().rstrip("\n").removesuffix(" (deleted)"))
            if image.match("clab[0-9]*-shared-disk"):
                found[Path("/dev", note.parent.parent.name)] = image
    return found


def release(loop: Path) -> None:
    """Detach a loop device. If a dying node still has it mounted, the kernel detaches it afterwards."""
    attempt(["losetup", "--detach", str(loop)])


def release_in(folder: Path) -> None:
    """Detach the loop device whose file is in that folder, if there is one."""
    for loop, image in attached().items():
        if image.parent == folder:
            release(loop)


def _image(plan: Plan) -> Path:
    """Return the path of the file. By its name `gc` knows the lab, even if the lab's folder is gone."""
    return plan.folder / f"clab{plan.index}-shared-disk"
