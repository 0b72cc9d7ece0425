"""Finds out whether the other nodes could log in at this one if it were the master."""

from __future__ import annotations

import os
import re
import time
from contextlib import suppress
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files, server, upstream
from coroctl.recipes.postgresql.access import hba, tls
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.recipes.postgresql.upstream import ROLE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.cluster import Cluster

RULES = f"""\
SELECT jsonb_build_array(type, database, user_name, address, netmask, auth_method) FROM pg_hba_file_rules
WHERE type <> 'local' AND user_name && ARRAY['{ROLE}', 'all'] AND (type <> 'hostssl' OR current_setting('ssl')::bool)
"""  # noqa: S608
_UNVERIFIED = re.compile("certificate|does not support SSL")


class Rule(NamedTuple):
    kind: str
    databases: list[str]
    users: list[str]
    address: str
    netmask: str | None
    method: str

    def applies(self, database: str, source: str) -> bool:
        """Return True if the rule decides this login. In doubt, as with a host name, only a rule that admits does."""
        admits = self.method != "reject"
        if {database, hba.DATABASES[database]}.isdisjoint(self.databases) or not (admits or self.kind == "host"):
            return False
        if self.netmask is None:
            return admits or self.address == "all"
        return ip_address(source) in ip_network((self.address, int(ip_address(self.netmask)).bit_count()), strict=False)


def locked_out(instance: Instance, rules: list[Rule], known: Cluster) -> Iterator[str]:
    def admits(database: str, source: str) -> bool:
        return next((rule.method != "reject" for rule in rules if rule.applies(database, source)), False)

    named = {name for rule in rules if ROLE in rule.users and rule.method != "reject" for name in rule.databases}
    if any(named.isdisjoint(names) for names in hba.DATABASES.items()):
        yield f"pg_hba.conf lacks the lines for {ROLE}: restore them, and reload"
        return
    reported = {one for sources in known.sources.values() for one in sources}
    rejected = {one for one in reported if not all(admits(name, one) for name in hba.DATABASES)}
    if rejected and (seen := _connected(instance, known)) and seen <= reported:  # Behind NAT, reports say nothing.
        for node, sources in known.sources.items():
            proven = seen.intersection(sources) if known.is_master else set()  # The route to a standby may differ.
            if node != known.nodeid and (used := proven or set(sources)) <= rejected:
                yield f"pg_hba.conf does not admit {ROLE} from node {node} ({', '.join(sorted(used))})"


def _connected(instance: Instance, known: Cluster) -> set[str]:
    """Return the addresses at which the master sees its standbys. A failed login there is a finding of its own."""
    if known.is_master or not known.master:
        return set(server.query(instance, hba.CONNECTED).split())
    with suppress(PostgresError):
        return set(upstream.query(instance, known.master, hba.CONNECTED).split())
    return set()


def unsupported(rules: list[Rule], known: Cluster, file: str, *, has_tls: bool) -> Iterator[str]:
    if not hba.is_writable(Path(file)) and hba.updated(text := files.read(Path(file)), known) != text:
        yield f"pg_hba.conf is read-only for the recipe: limit {ROLE} to the nodes' addresses yourself"
    if has_tls and any(rule.kind == "hostnossl" and ROLE in rule.users and rule.method != "reject" for rule in rules):
        yield f"pg_hba.conf has a hostnossl line for {ROLE}, but standbys need TLS for channel binding"


def tls_error(instance: Instance, known: Cluster, loaded_at: str, *, has_tls: bool) -> str:
    """Log in at this node as a standby would. Return the error if the certificate or the channel binding fails."""
    if not (known.master and (has_tls or os.path.lexists(tls.authority(instance)))):
        return ""
    success, occasion = instance.runtime / "tls-login", f"{loaded_at} {time.monotonic() // 60}"
    login = f"target_session_attrs=any {tls.options(instance, bound=True)}"
    for address in known.sources.get(known.nodeid, ()):
        try:
            if files.read(success) != occasion:  # One success counts for a minute, or until a reload.
                upstream.query(instance, known.master._replace(address=address), "", login)
                files.write(success, occasion)
        except (PostgresError, OSError) as error:
            if tls.CANNOT_BIND.search(str(error)) or _UNVERIFIED.search(str(error)):
                return str(error).split(" failed: ", 1)[-1]
    return ""
