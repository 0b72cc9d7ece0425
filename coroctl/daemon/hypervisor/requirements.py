"""What a VM's XML requires of the node that starts it, and which of the files and devices this node lacks.

No content is compared. A file of the same name with other content on each node is not noticed.
"""

from __future__ import annotations

import re
import shutil
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.programs.child import Program, run_blocking
from coroctl.daemon.service import mounts

if TYPE_CHECKING:
    from collections.abc import Iterator
    from xml.etree.ElementTree import Element

SYS = Path("/sys")
"""How the warning begins. Heartbeats carry only its text, by which other nodes recognise it."""

_LDD_ENVIRONMENT = {"PATH": "/usr/bin:/bin"}
_libraries: dict[tuple[str, int], list[str]] = {}


class Lookup(Enum):
    """Where to look for a requirement."""

    PATH = "path"
    WRITABLE = "writable"
    LIBRARIES = "libraries"
    USB = "usb"
    PROGRAM = "program"
    MEMORY = "memory"
    HUGE_PAGES = "huge pages"
    UEFI = "uefi"
    NETWORK = "network"
    POOL = "pool"
    SECRET = "secret"  # noqa: S105 - the kind of a libvirt object


IN_LIBVIRT = frozenset({Lookup.UEFI, Lookup.NETWORK, Lookup.POOL, Lookup.SECRET})


class Requirement(NamedTuple):
    what: str
    """For people, such as ``disk /srv/vms/web.qcow2``."""
    lookup: Lookup
    key: str
    """A path, ``vendor:product``, a name, a UUID, a number of MiB, or for UEFI ``architecture machine``."""


_BY_ATTRIBUTE = (
    ("os/nvram/source", "dev", "NVRAM device", Lookup.PATH),
    ("devices/filesystem/source", "dir", "directory", Lookup.PATH),
    ("devices/tpm/backend/device", "path", "TPM device", Lookup.PATH),
    ("devices/interface[@type='network']/source", "network", "network", Lookup.NETWORK),
    ("devices/disk//source", "pool", "storage pool", Lookup.POOL),
    ("devices/disk//secret", "uuid", "secret", Lookup.SECRET),
    ("devices/tpm/backend/encryption", "secret", "secret", Lookup.SECRET),
)
_INTERFACES = (("bridge", "bridge", "bridge"), ("direct", "dev", "interface"))
"""The type of an interface, the attribute of its source that names a device of the node, and the word for that."""
_BY_TEXT = ("os/loader", "os/kernel", "os/initrd", "devices/emulator")


def requirements_of(xml: str) -> tuple[Requirement, ...]:
    """Return each requirement once, disks first. Raises HypervisorError if the XML is not well-formed."""
    domain = parsed(xml)
    found = [*_disks(domain), *_host_devices(domain), *_implied(domain)]
    for path, attribute, word, lookup in _BY_ATTRIBUTE:
        keys = (one.get(attribute) for one in domain.iterfind(path))
        found += [Requirement(f"{word} {key}", lookup, key) for key in keys if key]
    for kind, attribute, word in _INTERFACES:
        names = (one.get(attribute) for one in domain.iterfind(f"devices/interface[@type='{kind}']/source"))
        found += [Requirement(f"{word} {name}", Lookup.PATH, f"{SYS}/class/net/{name}") for name in names if name]
    for path in _BY_TEXT:
        if file := domain.findtext(path, "").strip():
            found.append(Requirement(f"{path.partition('/')[2]} {file}", Lookup.PATH, file))
    return tuple(dict.fromkeys(found))


def _disks(domain: Element) -> Iterator[Requirement]:
    """Yield the images of all disks, with their backing chains as far as the XML names them."""
    for source in domain.iterfind("devices/disk//source"):
        path = source.get("file") or source.get("dev") or source.get("dir")
        if path and source.get("startupPolicy") != "optional":
            yield Requirement(f"disk {path}", Lookup.PATH, path)
    for file, *_ in _writable(domain).values():
        if file:
            yield Requirement(f"a writable mount for {file}", Lookup.WRITABLE, file)


def _implied(domain: Element) -> Iterator[Requirement]:
    """Yield what the XML does not name, and libvirt looks for when it starts the VM."""
    if (emulator := domain.findtext("devices/emulator", "").strip()).startswith("/usr/"):
        yield Requirement(f"a library of {emulator} (see ldd)", Lookup.LIBRARIES, emulator)
    kind = domain.find("os[@firmware='efi']/type")
    if kind is not None and not domain.findtext("os/loader", "").strip():
        machine = f"{kind.get('arch', '')} {kind.get('machine', '')}"
        yield Requirement(f"UEFI firmware for {machine}", Lookup.UEFI, machine)
    if domain.find("devices/tpm/backend[@type='emulator']") is not None:
        for name in ("swtpm", "swtpm_setup", "swtpm_ioctl"):  # Debian has the last two in swtpm-tools.
            yield Requirement(f"program {name}", Lookup.PROGRAM, name)
    if domain.find("memoryBacking/hugepages") is not None:
        mib = int(domain.findtext("memory", "0")) // 1024  # libvirt always writes KiB
        yield Requirement("huge pages", Lookup.HUGE_PAGES, "")
        # The master places a VM by one figure, which leaves out huge pages because other VMs cannot use them.
        yield Requirement(f"{mib} MiB of free memory besides huge pages", Lookup.MEMORY, str(mib))


def _host_devices(domain: Element) -> Iterator[Requirement]:
    sources = (
        *domain.iterfind("devices/hostdev/source"),
        *domain.iterfind("devices/interface[@type='hostdev']/source"),
    )
    for source in sources:
        address, vendor, product = (source.find(tag) for tag in ("address", "vendor", "product"))
        if source.get("startupPolicy") == "optional":
            continue
        if vendor is not None and product is not None:
            ids = f"{_number(vendor, 'id'):04x}:{_number(product, 'id'):04x}"
            yield Requirement(f"USB device {ids}", Lookup.USB, ids)
        elif address is not None and "slot" in address.attrib:
            parts = (_number(address, part) for part in ("domain", "bus", "slot", "function"))
            name = "{:04x}:{:02x}:{:02x}.{:x}".format(*parts)
            yield Requirement(f"PCI device {name}", Lookup.PATH, f"{SYS}/bus/pci/devices/{name}")
        elif address is not None and (uuid := address.get("uuid")):
            yield Requirement(f"mediated device {uuid}", Lookup.PATH, f"{SYS}/bus/mdev/devices/{uuid}")


def _number(element: Element, attribute: str) -> int:
    """Return a number that libvirt has written as ``0x1f``."""
    return int(element.get(attribute, "0"), 16)


def missing_on_host(wanted: set[Requirement], free_mib: int) -> set[Requirement]:
    """Return what this node is known to lack, except in libvirt. Blocks, on a hung NFS mount for ever."""
    usb = _usb_devices() if any(one.lookup is Lookup.USB for one in wanted) else set()
    folders = {Path(one.key).parent for one in wanted if one.lookup is Lookup.WRITABLE}
    read_only = {folder for folder in folders if "ro" in mounts.options_at(folder)}
    return {
        one
        for one in wanted
        if (one.lookup is Lookup.PATH and _is_missing(Path(one.key)))
        or (one.lookup is Lookup.WRITABLE and Path(one.key).parent in read_only)
        or (one.lookup is Lookup.LIBRARIES and _lacks_library(one.key))
        or (one.lookup is Lookup.USB and one.key not in usb)
        or (one.lookup is Lookup.PROGRAM and shutil.which(one.key) is None)
        or (one.lookup is Lookup.MEMORY and int(one.key) > free_mib)
        or (one.lookup is Lookup.HUGE_PAGES and not _has_huge_pages())
    }


def _lacks_library(program: str) -> bool:
    """Ask ldd, unless it has found all libraries of this very file before, and they are still there."""
    try:
        key = program, Path(program).stat().st_ctime_ns
        if key not in _libraries or any(_is_missing(Path(one)) for one in _libraries[key]):
            listed = run_blocking(Program(("ldd", program), _LDD_ENVIRONMENT), None).output
            if b"not found" in listed:
                return True
            _libraries[key] = re.findall(r"=> (/\S+)", listed.decode(errors="replace"))
    except OSError:  # A missing program is a requirement of its own.
        return False
    return False


def _has_huge_pages() -> bool:
    pools = SYS.glob("kernel/mm/hugepages/*/nr_*hugepages")
    return any(int(one.read_text()) for one in pools)


def _is_missing(path: Path) -> bool:
    try:
        path.stat()
    except (FileNotFoundError, NotADirectoryError):
        return True
    except OSError:  # qemu may be allowed to open what root is not, as with NFS's root_squash
        return False
    return False


def _usb_devices() -> set[str]:
    vendors = SYS.glob("bus/usb/devices/*/idVendor")
    return {f"{one.read_text().strip()}:{one.with_name('idProduct').read_text().strip()}" for one in vendors}


def hot_plugged_disks(live_xml: str, xml: str) -> list[str]:
    """Return the targets, such as ``vdb``, of writable disks that the VM uses now and would not after a restart."""
    kept = _writable(parsed(xml))
    return [target for target, image in _writable(parsed(live_xml)).items() if kept.get(target) != image]


def _writable(domain: Element) -> dict[str, tuple[str | None, ...]]:
    found = {}
    for disk in domain.iterfind("devices/disk"):
        source, target = disk.find("source"), disk.find("target")
        lasting = disk.find("readonly") is None and disk.find("transient") is None
        if source is not None and target is not None and lasting:
            found[target.get("dev", "")] = tuple(map(source.get, ("file", "dev", "name", "volume")))
    return found
