"""Name the settings that ``coroctl conf set`` takes, and read and write one of them in a corosync.conf."""

from __future__ import annotations

import re
from difflib import get_close_matches
from typing import TYPE_CHECKING

from coroctl.conf.cluster import read_cluster
from coroctl.conf.schema import IHTTPD_PORTS, OUR_NODE_KEYS, SECTIONS, Applies, Type
from coroctl.errors import CoroctlError
from coroctl.words import quoted

if TYPE_CHECKING:
    from coroctl.conf.document import Document

SECTION = "corolistener"
PORTS = "service-port"
"""This key stands for the whole section ihttpd. Its value lists the ports."""
REPLICATION = "replication"
"""This key stands for the key of that name in the section of every host. It can only be turned on."""
ADDRESS_KEYS = ("cloud_ip", "cloud_ip_dev", "cloud_mask", "manager_conf")
VALUE_BYTES = 500
RECORDS = ("lost_nodes", "former_replica_sync", "highest_nodeid")
"""coroctl writes these keys itself."""
_UNIT_TYPES = "service|target|socket|mount|automount|swap|timer|path|slice|scope|device"
_SHORT_UNIT = re.compile(rf"(?<![^,\s])(?![^,\s]*\.({_UNIT_TYPES})(?![^,\s]))[^,\s]+")
"""Matches each name in a list of units that does not end with a unit type."""
_KEYS = {"virtual-ip": "cloud_ip", "device": "cloud_ip_dev"} | {
    key: key for key in (PORTS, REPLICATION, *SECTIONS[SECTION])
}


class SettingError(CoroctlError):
    """The key or the value cannot be set."""


def key_named(word: str) -> str:
    """Return the key that an operator means, with hyphens or underscores. Raises SettingError."""
    name = word.removeprefix(f"{SECTION}.")
    if name.replace("-", "_") in RECORDS:
        raise SettingError(f"{name} is a record that coroctl keeps itself")
    if key := _KEYS.get(name.replace("-", "_")) or _KEYS.get(name.replace("_", "-")):
        return key
    if name in OUR_NODE_KEYS:
        raise SettingError(f"{name} is a setting of one node; see coroctl help changes")
    if name.startswith("ihttpd"):
        raise SettingError(f"the section ihttpd is set with the key {PORTS}")
    if any(name.rpartition(".")[2] in keys for keys in SECTIONS.values()):
        raise SettingError(
            f"{quoted(word)} is a setting of corosync, which coroctl conf apply changes; see coroctl help changes"
        )
    near = "".join(f" (did you mean {one}?)" for one in get_close_matches(name.lower(), _KEYS, 1))
    raise SettingError(f"there is no setting {quoted(word)}{near}; see coroctl help configuration")


def key_at(section: str, name: str) -> str:
    """Return the key with which ``conf set`` changes this line of the file, or an empty string."""
    return {SECTION: name, "ihttpd": PORTS}.get(section, "") if name in SECTIONS.get(section, ()) else ""


def parse(text: str) -> tuple[str, str]:
    """Split ``KEY VALUE``. The value is empty for the default, and lint judges the rest. Raises SettingError."""
    word, _, value = text.partition(" ")
    if not value.isprintable() or len(value.encode()) > VALUE_BYTES:
        raise SettingError(f"a value is one line of printable text, of at most {VALUE_BYTES} bytes")
    key = key_named(word)
    if key == REPLICATION and value != "on":  # Without any replica, the inventory of the VMs would be lost.
        raise SettingError(f"{key} can only be set to on; to turn it off for a node, see coroctl help changes")
    return key, completed(key, value)


def completed(key: str, value: str) -> str:
    """Add ``.service`` to unit names without a suffix, as systemctl does. corosync.conf has only full names."""
    is_unit = key in SECTIONS[SECTION] and SECTIONS[SECTION][key].type is Type.UNIT
    return _SHORT_UNIT.sub(r"\g<0>.service", value) if is_unit else value


def applies(key: str, *, waits: bool = False) -> Applies:
    """Return when a change takes effect. With `waits`, the master keeps its former service or addresses."""
    if key == REPLICATION:
        return Applies.AT_ONCE
    when = Applies.WITH_SERVICE if key == PORTS else SECTIONS[SECTION][key].applies or Applies.AT_ONCE
    return when if when is not Applies.WITH_SERVICE else Applies.NEXT_MASTER if waits else Applies.AT_ONCE


def value_in(document: Document, key: str) -> str:
    """Return the value as the file gives it, or an empty string."""
    if key == PORTS:
        return ",".join(map(str, read_cluster(document).ihttpd_ports))
    if key == REPLICATION:
        return "on" if read_cluster(document).is_replicated_everywhere else ""
    return document.get(f"{SECTION}.{key}") or ""


def with_setting(document: Document, text: str) -> Document:
    """Return the file with ``KEY VALUE``, or without a ``KEY`` that stands alone. Raises CoroctlError."""
    return with_value(document, *parse(text))


def with_value(document: Document, key: str, value: str) -> Document:
    if key == PORTS:
        return _with_ports(document, value.replace(",", " ").split())
    if key == REPLICATION:
        return with_replication(document)
    return document.set(f"{SECTION}.{key}", value) if value else _without(document, SECTION, key)


def with_replication(document: Document) -> Document:
    """Return the file with `replication: on` for every host. A witness must not have it."""
    for host in read_cluster(document).hosts:
        if not host.replication:
            document = document.set_in(document.sections("nodelist.node")[host.position], REPLICATION, "on")
    return document


def _with_ports(document: Document, ports: list[str]) -> Document:
    if len(ports) > IHTTPD_PORTS:
        raise SettingError(f"a service has at most {IHTTPD_PORTS} ports")
    document = document.set("ihttpd.count", str(len(ports)))
    for number, port in enumerate(ports):
        document = document.set(f"ihttpd.port{number}", port)
    for number in range(len(ports), IHTTPD_PORTS):
        document = _without(document, "ihttpd", f"port{number}")
    return document


def _without(document: Document, section: str, key: str) -> Document:
    while found := next((one for one in document.sections(section) if one.entry(key)), None):
        document = document.remove_in(found, key)
    return document
