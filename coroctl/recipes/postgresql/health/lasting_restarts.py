"""Foresees the usual set-ups with which every promotion restarts the server. The promotion itself compares exactly."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import files, server

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.instance import Instance

UNITS = ("coroctl-postgresql.service", "coroctl-postgresql-standby.service")
_ASSIGNMENT = re.compile(r"^\s*(\w+) *= *(.*?) *$", re.MULTILINE)
_INHERITED = re.compile(r"Environment|Limit|Nice|CPUAffinity|OOMScore|(Supplementary)?Group|NoNewPriv|SystemCall")
_CONFINING = re.compile(r"Private|Protect(?!Clock)|\w+Paths|IPAddressDeny|IP\w+FilterPath|RestrictNetworkInterfaces")


def find(instance: Instance, listen_addresses: str, folder: Path = Path("/etc/systemd/system")) -> Iterator[str]:
    """Yield them for a standby. A file that all nodes share may also name the other nodes' addresses."""
    of_the_nodes = re.split(r"""[\s,="']""", files.read(instance.environment))
    for host in server.items(listen_addresses):
        if host not in of_the_nodes and not server.can_bind(host):
            yield f"a standby cannot bind {host} in listen_addresses"
    service, standby = (_settings(folder, unit) for unit in UNITS)
    for key in sorted({key for key, _ in service ^ standby if _INHERITED.match(key)}):
        yield f"the two units differ in {key}="
    for key, value in sorted(service | standby):
        if _CONFINING.match(key) and value not in ("", "no", "false", "off", "0"):
            yield f"a unit has {key}="


def _settings(folder: Path, unit: str) -> set[tuple[str, str]]:
    paths = [path for path in (folder / unit, *folder.glob(f"{unit}.d/*.conf")) if os.access(path, os.R_OK)]
    return {pair for path in paths for pair in _ASSIGNMENT.findall(files.read(path))}
