"""Give the virtual IPs back to keepalived, on a standby.

keepalived takes the addresses on a suspended standby, whose rules block them until the master is suspended, too. So two
hosts never answer, and no ssh connection is needed while nobody does. The rules cannot hold back a notify script, which
may promote a database, so this way is open only if those scripts do no more than report.

With a service, it is open only if that ran on this host as keepalived's standby, consists of .service units, has no
replica, and is not needed for keepalived to become master.
"""

from __future__ import annotations

import asyncio
import socket
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.conf.cluster import unit_names
from coroctl.daemon.service import drop_ins, members
from coroctl.daemon.settings.node_config import Loaded, master_config_in, own_node
from coroctl.daemon.settings.paths import Paths
from coroctl.daemon.vip.dead_man import DeadManTables
from coroctl.daemon.vip.neighbours import Announcer
from coroctl.errors import CoroctlError
from coroctl.setup.keepalived.conversion import OWN_FILE
from coroctl.setup.keepalived.machines import Here
from coroctl.setup.keepalived.translation import notifications, wrappers
from coroctl.setup.keepalived.translation.parser import parse
from coroctl.setup.keepalived.trial import UNIT, held
from coroctl.setup.own_daemon import BRIEF_S, WAIT_S, OwnDaemon, run_systemctl, unit_is

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.model import VirtualIp

RAN_ON_STANDBY = Path("/etc/corolistener/ran-on-standby")
"""Names the service if it ran here while this host was keepalived's standby. Only then may `back` start it."""


class WayBack:
    def __init__(self, planned: Loaded) -> None:
        self._daemon = OwnDaemon()
        self._listener = planned.cluster.listener
        self._node = own_node(planned, Paths().conf)
        self._config = master_config_in(planned.cluster, self._node)
        self._members = unit_names(self._config.service)

    def go(self) -> None:
        """On a standby, give the addresses to keepalived. Do nothing where that is needless or impossible."""
        master = self._daemon.master() if unit_is("active", "corolistener") else None
        if master is None or master == self._node or not self._config.virtual_ips:
            print("nothing is changed: this step needs a standby of a serving cluster")
            return
        if self._members and not self._may_start_service():
            print("nothing is changed: the service may have to stop on all hosts before keepalived starts")
            return
        if not _scripts_only_report():
            print("nothing is changed: keepalived's notify scripts may act here while the master still serves")
            return
        snapshot = self._daemon.snapshot()
        if snapshot.mastership is None or snapshot.mastership.dead_man != "nftables":
            print("nothing is changed: this step needs nftables")
            return
        standbys = [one.nodeid for one in snapshot.nodes if not (one.witness or one.suspended or one.nodeid == master)]
        try:
            self._daemon.change(ChangeKind.SUSPEND, standbys)
            if not self._start_keepalived():
                self._daemon.change(ChangeKind.RESUME, standbys)
                print("nothing is changed: keepalived does not become master while the service is stopped here")
                return
            self._daemon.change(ChangeKind.SUSPEND, [master])
            self._daemon.until(
                lambda: self._daemon.has_stepped_down(master), "the master has not stepped down", BRIEF_S
            )
        except CoroctlError as error:
            run_systemctl("stop", UNIT)
            self._daemon.change(ChangeKind.RESUME, [master, self._node, *standbys])
            raise CoroctlError(
                f"{error}; corolistener serves as before. To go back anyway, first stop it on all nodes"
            ) from None
        self._unblock()
        failure = self._start_service()
        asyncio.run(_announce(self._config.virtual_ips))  # keepalived's own announcements were blocked.
        run_systemctl("disable", "corolistener")
        run_systemctl("enable", UNIT)
        if failure:
            raise CoroctlError(f"keepalived has the addresses on this host, but {failure}. Go on with the next steps")
        print("keepalived serves on this host")

    def _may_start_service(self) -> bool:
        units = asyncio.run(members.resolve(self._members)).names
        is_replicated = self._listener.standby_service or self._listener.replica_position
        is_plain = bool(units) and not is_replicated and all(unit.endswith(".service") for unit in units)
        return is_plain and RAN_ON_STANDBY.exists() and RAN_ON_STANDBY.read_text() == self._config.service

    def _start_keepalived(self) -> bool:
        """Wait until it has the addresses. If it may be waiting for the service, stop it again, and return False."""
        wait_s = BRIEF_S if self._members else WAIT_S
        try:
            run_systemctl("start", UNIT)
            self._daemon.until(lambda: all(held(self._listener)), "keepalived has not become master", wait_s)
        except CoroctlError:
            if not self._members:
                raise
            run_systemctl("stop", UNIT)
            return False
        return True

    def _start_service(self) -> str:
        """Return the error if that fails. The next steps must run anyway, since they bring the other hosts back."""
        try:
            if self._members and drop_ins.write((), free_others=True):
                run_systemctl("daemon-reload")
            for unit in self._members:
                run_systemctl("start", "--", unit)
        except CoroctlError as error:
            return str(error)
        return ""

    def _unblock(self) -> None:
        run_systemctl("stop", "corolistener")
        if why := DeadManTables(self._config.virtual_ips).remove():
            raise CoroctlError(f"the nftables tables named corolistener still block the virtual IPs: {why}")


def _scripts_only_report() -> bool:
    """Judge keepalived's present file, and also the hook, which may have been converted from another one."""
    here, hook = Here(), Path(wrappers.HOOK)
    try:
        commands = list(notifications.commands(parse(OWN_FILE, socket.gethostname().partition(".")[0], here).root))
        commands += [words for _, words in wrappers.commands_in(hook.read_text() if hook.exists() else "")]
    except (CoroctlError, OSError, ValueError):
        return False
    return all(notifications.only_reports(words, here.program) for words in commands)


async def _announce(ips: Iterable[VirtualIp]) -> None:
    for one in ips:
        Announcer(one.ip, one.device).start()
    await asyncio.sleep(1.1)  # for three rounds
