"""A VM's definition as the inventory keeps it: libvirt's XML, and what libvirt stores of the VM on one node only.

Both are one text. The local part is packed into a comment after the XML, so the inventory's format is the same for
every release, and libvirt accepts the text as it is. A VM without a local part has no comment. Pure.
"""

from __future__ import annotations

import base64
import json
import math
import zlib
from functools import lru_cache
from typing import NamedTuple
from xml.etree import ElementTree as ET

from coroctl.daemon.hypervisor.interface import HypervisorError
from coroctl.typed_json import parse, read_exact

SNAPSHOT, CHECKPOINT = "snapshot", "checkpoint"
_BEGIN, _END = "<!-- corolistener: snapshot records, NVRAM and TPM state\n", "\n-->\n"


class Record(NamedTuple):
    """What libvirt notes about a snapshot or a checkpoint. The data is in the disk images."""

    kind: str
    name: str
    xml: str
    current: bool = False


class StateCopy(NamedTuple):
    """A copy of a VM's NVRAM or TPM state."""

    path: str
    """The file or directory that the XML names or implies."""
    origin: str
    """Identifies the storage from which the copy was read (state_files.py)."""
    user: str
    group: str
    files: dict[str, str]
    """File name -> `packed` content."""


class Definition(NamedTuple):
    xml: str
    records: tuple[Record, ...] = ()
    """Parents come before their children."""
    state: tuple[StateCopy, ...] = ()

    def text(self) -> str:
        """Return the text for the inventory. Equal definitions give equal texts."""
        if not self.records and not self.state:
            return self.xml
        local = json.dumps({"records": self.records, "state": self.state}, sort_keys=True)
        return f"{self.xml}{_BEGIN}{packed(local.encode())}{_END}"

    def configured_like(self, other: Definition) -> bool:
        """Return True if the two differ at most in what the guest writes by itself: NVRAM and TPM state."""
        return (self.xml, self.records) == (other.xml, other.records)


def from_text(text: str) -> Definition:
    """Return the definition that `Definition.text` has written. Raises HypervisorError if its local part is damaged."""
    xml = xml_of(text)
    if xml == text:
        return Definition(text)
    try:
        return read_exact(Definition, parse(unpacked(text[len(xml) + len(_BEGIN) : -len(_END)])), xml=xml)
    except (ValueError, zlib.error) as error:
        raise HypervisorError(f"its definition in the inventory is damaged ({error})") from None


def xml_of(text: str) -> str:
    """Return libvirt's XML alone."""
    xml, found, _ = text.rpartition(_BEGIN)
    return xml if found and text.endswith(_END) else text


def parsed(xml: str) -> ET.Element:
    """Return the root of an XML text. Raises HypervisorError if it is not well-formed."""
    try:
        return ET.fromstring(xml)  # noqa: S314 - libvirt has written it
    except ET.ParseError as error:
        raise HypervisorError(f"its definition is not valid XML ({error})") from None


@lru_cache(maxsize=4)
def shared_tree(xml: str) -> ET.Element:
    """Like `parsed`, for callers that change nothing: one reading of a VM asks a dozen questions of the same text."""
    return parsed(xml)


def size_mib(*xmls: str) -> int:
    """Return the largest `<memory>` of these definitions, which libvirt gives in KiB. It rounds up at a start, too."""
    return max(math.ceil(int(shared_tree(xml).findtext("memory") or 0) / 1024) for xml in xmls)


def packed(data: bytes) -> str:
    return base64.b64encode(zlib.compress(data)).decode()


def unpacked(text: str) -> bytes:
    return zlib.decompress(base64.b64decode(text, validate=True))
