"""Prints which of the service's ports this host's firewall blocks, as one line of JSON.

It is a process because a large ruleset takes seconds to list and parse, and the daemon needs libnftables for its lease.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from coroctl.daemon.netlink.libnftables import DeadManError, Nft
from coroctl.daemon.readiness.firewall import foreign_tables
from coroctl.daemon.readiness.iptables import translated
from coroctl.daemon.readiness.ruleset import Json, Ruleset
from coroctl.model import VirtualIp


def _objects() -> list[Json]:
    try:
        found: list[Json] = json.loads(Nft().ruleset())["nftables"]
    except DeadManError:
        if foreign_tables():
            raise
        found = []
    for family in ("ip", "ip6"):
        if any(one.get("table", {}).get("family") == family for one in found):
            saved = list(translated(_saved(f"{family}tables-nft-save"), family))
            tables = set(map(_table_of, saved))
            found = [one for one in found if _table_of(one) not in tables] + saved
        if Path(f"/proc/net/{family}_tables_names").exists():
            found += translated(_saved(f"{family}tables-legacy-save"), family, " of iptables-legacy")
    return found


def _table_of(one: Json) -> tuple[str, str]:
    (body,) = one.values()
    return body.get("family"), body.get("table")


def _saved(program: str) -> str:
    if not shutil.which(program):
        return ""
    return subprocess.run([program], capture_output=True, check=False).stdout.decode(errors="replace")


if __name__ == "__main__":
    os.setpriority(os.PRIO_PROCESS, 0, max(0, os.getpriority(os.PRIO_PROCESS, 0)))
    ips, ports = json.loads(sys.argv[1])
    print(json.dumps(list(Ruleset(_objects()).findings([VirtualIp(*one) for one in ips], ports))[:16]))
