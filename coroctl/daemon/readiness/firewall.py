"""Has `workers/firewall.py` examine the firewall, but only if there are rules and they have changed. Blocks."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.daemon.netlink import rtnetlink
from coroctl.daemon.netlink.monitor import NETLINK_NETFILTER
from coroctl.daemon.readiness.files import text_of
from coroctl.daemon.vip.dead_man import TABLE
from coroctl.errors import CoroctlError
from coroctl.interpreter import command

if TYPE_CHECKING:
    from coroctl.model import VirtualIp

TIMEOUT_S = 30
_GET_TABLES = 10 << 8 | 1
"""NFT_MSG_GETTABLE of NFNL_SUBSYS_NFTABLES. The header of each answer has the ruleset's generation."""
_HEADER = 4
_TABLE_NAME = 1
_VOLATILE = re.compile(rb"^#.*|\[\d+:\d+\]", re.MULTILINE)


def lacks(ips: tuple[VirtualIp, ...], ports: tuple[int, ...]) -> tuple[str, ...]:
    """Return the findings. Raises CoroctlError if the rules cannot be read."""
    try:
        stamp = _stamp() if ips and ports else ()
        return _examined(json.dumps([ips, ports]), stamp) if stamp else ()
    except subprocess.SubprocessError:
        raise CoroctlError("the firewall's rules cannot be read; try nft --json list ruleset") from None


def foreign_tables() -> list[bytes]:
    """Return the kernel's description of each table of nftables but the dead-man switch's."""
    try:
        tables = [one.body for one in rtnetlink.dump(_GET_TABLES, bytes(_HEADER), NETLINK_NETFILTER)]
    except OSError:  # The kernel has no nftables.
        return []
    return [one for one in tables if rtnetlink.attributes(one, _HEADER)[_TABLE_NAME].rstrip(b"\0") != TABLE.encode()]


def _stamp() -> tuple[bytes, ...]:
    found = foreign_tables()
    for family in ("ip", "ip6"):
        if text_of(Path(f"/proc/net/{family}_tables_names")) and (save := shutil.which(f"{family}tables-legacy-save")):
            found.append(_VOLATILE.sub(b"", _output([save])))
    return tuple(found)


@lru_cache(maxsize=1)
def _examined(question: str, _rules: tuple[bytes, ...]) -> tuple[str, ...]:
    return tuple(json.loads(_output(command("coroctl.workers.firewall", question))))


def _output(words: list[str]) -> bytes:
    return subprocess.run(words, capture_output=True, timeout=TIMEOUT_S, check=True).stdout
