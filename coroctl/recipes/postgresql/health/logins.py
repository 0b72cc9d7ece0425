"""Finds out whether the other nodes could log in at this one if it were the master."""

from __future__ import annotations

import os
import re
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files, server, upstream
from coroctl.recipes.postgresql.access import hba, tls
from coroctl.recipes.postgresql.instance import PSQL, Instance, PostgresError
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
        """A host name or `samenet` is assumed to admit the node, and TLS to be chosen so that it is not rejected."""
        admits = self.method != "reject"
        if {database, hba.DATABASES[database]}.isdisjoint(self.databases) or not (admits or self.kind == "host"):
            return False
        if self.netmask is None:
            return admits or self.address == "all"
        return ip_address(source) in ip_network((self.address, int(ip_address(self.netmask)).bit_count()), strict=False)


def locked_out(rules: list[Rule], known: Cluster) -> Iterator[str]:
    def admits(database: str, source: str) -> bool:
        return next((rule.method != "reject" for rule in rules if rule.applies(database, source)), False)

    named = {name for rule in rules if ROLE in rule.users and rule.method != "reject" for name in rule.databases}
    if any(named.isdisjoint(names) for names in hba.DATABASES.items()):
        yield f"pg_hba.conf lacks the lines for {ROLE}: restore them, and reload"
        return
    for node, sources in known.sources.items():
        if node != known.nodeid and not any(all(admits(name, one) for name in hba.DATABASES) for one in sources):
            yield f"pg_hba.conf does not admit {ROLE} from node {node} ({', '.join(sources)})"


def unsupported(rules: list[Rule], known: Cluster, file: str, *, has_tls: bool) -> Iterator[str]:
    if not hba.is_writable(Path(file)) and hba.updated(text := files.read(Path(file)), known) != text:
        yield f"pg_hba.conf is read-only for the recipe: limit {ROLE} to the nodes' addresses yourself"
    if has_tls and any(rule.kind == "hostnossl" and ROLE in rule.users and rule.method != "reject" for rule in rules):
        yield f"pg_hba.conf has a hostnossl line for {ROLE}, but standbys need TLS for channel binding"


def tls_error(instance: Instance, known: Cluster, *, has_tls: bool) -> str:
    """Log in at this node as a standby would. Return the error if the certificate or the channel binding fails."""
    if not (known.master and (has_tls or os.path.lexists(tls.authority(instance)))):
        return ""
    login = f"target_session_attrs=any {tls.options(instance, bound=True)} {server.AS_WAL_SENDER}"
    for address in known.sources.get(known.nodeid, ()):
        target = f"--dbname={upstream.conninfo(instance, known.master._replace(address=address))} {login}"
        try:
            instance.run("psql", *PSQL, target, password=upstream.password(instance, known.master.term))
        except (PostgresError, OSError) as error:
            if tls.CANNOT_BIND.search(str(error)) or _UNVERIFIED.search(str(error)):
                return str(error).split(" failed: ", 1)[-1]
    return ""
