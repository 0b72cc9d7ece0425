"""Says what this node lacks to start a VM, from the answers of its storage, of QEMU, of libvirt and of the kernel.

Each reason is a noun phrase that continues `types.LACKS`. An error or a silence is a reason, too.

The checks are:

- Disks and backing chains are opened as QEMU's user, without a lock, and their format is never guessed. A server that
  needs credentials, or is of a kind that cannot be opened that way, gets only a TCP connection.
- Host devices, swtpm, huge pages, bridges and secrets must exist, and networks and pools must be active.
- QEMU must run, and libvirt must accept the machine type, the CPU model, the firmware and devices without a backend.
- The VM's name, and a fixed VNC or SPICE port, must be free.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from coroctl.daemon.hypervisor.definition import parsed, xml_of
from coroctl.daemon.hypervisor.disks import Disk, File, Image, Remote, Volume, backing_of, disks_of, named_in_header
from coroctl.daemon.hypervisor.interface import HypervisorError, State
from coroctl.daemon.hypervisor.lane import Fault, Lane
from coroctl.daemon.hypervisor.libvirt_checks import Answer, Asker, Question, Trial, WhoRunsQemu, trial_of
from coroctl.daemon.hypervisor.probes import QemuUser
from coroctl.daemon.hypervisor.requirements import HELD_BY_GUEST, Lookup, Requirement, look_on_host, requirements_of
from coroctl.daemon.hypervisor.storage import Place, Storages
from coroctl.daemon.system.worker_thread import on_thread

if TYPE_CHECKING:
    from collections.abc import Callable
    from xml.etree.ElementTree import Element

    from coroctl.daemon.hypervisor.lane import Freshness
    from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
    from coroctl.daemon.hypervisor.probes import Opened
    from coroctl.daemon.system.worker_thread import Tasks

T = TypeVar("T")

CHAIN_MAX = 200
"""libvirt refuses a longer backing chain. This also ends one that is a loop."""
EMULATOR_S = 60.0
SIGNS_OF_CHANGE = (
    "/usr/share/qemu/firmware",
    "/etc/qemu/firmware",
    "/dev/kvm",
    "/run/libvirtd.pid",
    "/run/virtqemud.pid",
)
"""When one of these or the emulator changes, libvirt may have a new opinion of every definition."""


class Needs(NamedTuple):
    """What is checked of one definition."""

    name: str = ""
    uuid: str = ""
    emulator: str = ""
    disks: tuple[Disk, ...] = ()
    requirements: tuple[Requirement, ...] = ()
    trial: Trial | None = None
    user: QemuUser | None = None
    """The VM's own user, in place of the one in qemu.conf."""
    defect: str = ""
    """Why the definition cannot be read."""


def needs_of(text: str) -> Needs:
    """Return the needs of a definition as the inventory keeps it."""
    xml = xml_of(text)
    try:
        domain = parsed(xml)
        name, uuid, emulator = (domain.findtext(path, "").strip() for path in ("name", "uuid", "devices/emulator"))
        return Needs(name, uuid, emulator, disks_of(domain), requirements_of(domain), trial_of(xml), _own_user(domain))
    except (HypervisorError, ValueError) as error:
        return Needs(defect=str(error))


def _own_user(domain: Element) -> QemuUser | None:
    seclabel = domain.find("seclabel[@type='static'][@model='dac']")
    if seclabel is None:
        return None
    user, _, group = seclabel.findtext("label", "").strip().partition(":")
    return QemuUser((user, group), is_given_files=seclabel.get("relabel") == "yes")


@dataclass
class Findings:
    fresh: Freshness
    reasons: list[str] = field(default_factory=list)
    awaited: list[str] = field(default_factory=list)
    """What has not been checked yet."""

    def take(self, what: str, answer: T | Fault | None) -> T | None:
        """Return a good answer. Note any other one, and return None."""
        if answer is None:
            self.awaited.append(what)
        elif isinstance(answer, Fault):
            self.add(f"{what} ({answer.why})" if answer.why else what)
        else:
            return answer
        return None

    def add(self, reason: str) -> None:
        if reason not in self.reasons:
            self.reasons.append(reason)


class StartCheck:
    """`changed` is called when `check` may have another result."""

    def __init__(self, driver: Libvirt, tasks: Tasks, changed: Callable[[], None]) -> None:
        self._driver = driver
        self._storages = Storages(tasks, changed)
        self._host: Lane[Requirement, bool] = Lane(_ask_host, tasks, changed)
        self._libvirt: Lane[Question, Answer] = Lane(Asker(driver), tasks, changed)
        self._pools: Lane[Question, Answer] = Lane(Asker(driver), tasks, changed)
        """A pool stays locked while somebody's refresh of it hangs, which must not accuse VMs that use no pool."""

    def begin_round(self) -> None:
        self._storages.begin_round()
        for lane in (self._host, self._libvirt, self._pools):
            lane.tidy()

    def view(self, fresh: Freshness) -> HostView:
        """Return what is the same for all VMs, so that it is not worked out for each."""
        places = (self._storages.place(path, fresh) for path in SIGNS_OF_CHANGE)
        signs = tuple(place.found if isinstance(place, Place) else place for place in places)
        user = None if None in signs else self._libvirt.answer(WhoRunsQemu(), fresh, costly=True, basis=signs)
        domains = self._driver.domains()
        uuids = {domain.name: domain.uuid for domain in domains}
        active = frozenset(domain.uuid for domain in domains if domain.state is not State.OFF)
        return HostView(signs, user, uuids, active)

    def check(self, needs: Needs, view: HostView, fresh: Freshness) -> Findings:
        """Return what is known now, and put the questions that are due. Never waits."""
        found = Findings(fresh)
        if needs.defect:
            found.add(f"a valid definition ({needs.defect})")
            return found
        user = found.take("an answer from libvirt", view.user)
        if not isinstance(user, QemuUser):
            return found
        if needs.user is not None and user.ids is not None:  # Without the DAC driver, libvirt changes no user.
            user = QemuUser(needs.user.ids, user.is_given_files and needs.user.is_given_files)
        for disk in needs.disks:
            self._check_disk(disk, user, found)
        for requirement in needs.requirements:
            # A guest that runs here, or is arriving, would release these before it is started again.
            if not (requirement.lookup in HELD_BY_GUEST and needs.uuid in view.active):
                self._check_requirement(requirement, user, found)
        # A VM that is defined here under another name is started under that name.
        if view.uuids.get(needs.name, needs.uuid) != needs.uuid and needs.uuid not in view.uuids.values():
            found.add(f"a free name (another VM is called {needs.name})")
        self._check_definition(needs, view, user, found)
        return found

    def _check_disk(self, disk: Disk, user: QemuUser, found: Findings) -> None:
        image, *named = disk.images
        for depth in range(CHAIN_MAX):
            source = self._source(image.source, found)
            if source is None:
                return
            word = "backing file" if depth else "disk"
            what = f"{word} {source.path if isinstance(source, File) else source.name}"
            opened = self._open(what, source, image, user, found)
            if opened is None:
                return
            data_file = image.data_file or named_in_header(source, opened.data_file)
            if isinstance(data_file, File):
                self._open(f"data file {data_file.path}", data_file, Image(data_file, ""), user, found)
            if named:
                image = named.pop(0)
            elif not disk.is_complete and (backing := backing_of(source, opened.backing, opened.backing_format)):
                image = backing
            else:
                return
        found.add(f"an end of the backing chain of {what}")

    def _source(self, source: File | Volume | Remote, found: Findings) -> File | Remote | None:
        if not isinstance(source, Volume):
            return source
        pool = Requirement(f"storage pool {source.pool}", Lookup.POOL, source.pool)
        if not found.take(pool.what, self._pools.answer(pool, found.fresh)):
            return None
        what = f"volume {source.name} in {pool.what}"
        file = found.take(what, self._pools.answer(source, found.fresh, costly=True))
        # A volume of an iscsi-direct pool has no path on this node.
        return file if isinstance(file, File) and file.path.startswith("/") else None

    def _open(self, what: str, source: File | Remote, image: Image, user: QemuUser, found: Findings) -> Opened | None:
        if isinstance(source, Remote):
            return found.take(what, self._storages.open_remote(source, image.format, user, found.fresh))
        place = found.take(what, self._storages.place(source.path, found.fresh))
        if place is None:
            return None
        if image.is_writable and place.is_read_only:
            found.add(f"a writable mount for {source.path}")
        opened = self._storages.open_file(place, image.format, user, found.fresh, is_written=image.is_writable)
        return found.take(what, opened)

    def _check_requirement(self, requirement: Requirement, user: QemuUser, found: Findings) -> None:
        what, lookup, key = requirement
        if lookup is Lookup.PATH:
            self._open(what, File(key), Image(File(key), ""), user, found)
        elif lookup is Lookup.MEMORY:
            if int(key) > self._driver.free_mib:
                found.add(what)
        elif lookup in (Lookup.NETWORK, Lookup.SECRET):
            found.take(what, self._libvirt.answer(requirement, found.fresh))
        else:
            found.take(what, self._host.answer(requirement, found.fresh))

    def _check_definition(self, needs: Needs, view: HostView, user: QemuUser, found: Findings) -> None:
        place = None
        if needs.emulator:
            what = f"emulator {needs.emulator}"
            place = found.take(what, self._storages.place(needs.emulator, found.fresh))
            basis = place, found.fresh.round_began // EMULATOR_S
            # libvirtd would hang on the emulator's storage, with a lock that every start needs.
            if place is None or found.take(what, self._storages.run_emulator(place, user, found.fresh, basis)) is None:
                return
        if needs.trial is not None:
            answer = self._libvirt.answer(needs.trial, found.fresh, costly=True, basis=(place, view.signs))
            found.take("support for its definition", answer)


class HostView(NamedTuple):
    signs: tuple[object, ...]
    user: Answer | Fault | None
    uuids: dict[str, str]
    """The UUID of each VM that libvirt knows here, by name."""
    active: frozenset[str]
    """The UUIDs of the VMs that have a process here."""


async def _ask_host(wanted: list[Requirement]) -> dict[Requirement, bool | Fault]:
    return await on_thread("requirements", partial(look_on_host, wanted))
