"""Dismantle a cluster that ``init --hosts`` has set up, in the order of "Uninstalling" in docs/guide/install.md."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.errors import CoroctlError
from coroctl.model import named
from coroctl.setup.answers import Refused
from coroctl.setup.hosts import postgresql, proof, record
from coroctl.setup.hosts.record import former
from coroctl.setup.steps import Phase, Run, Step
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.setup.hosts.record import Plan, Progress
    from coroctl.setup.hosts.survey import Facts
    from coroctl.setup.next_steps import Situation

MASTER: Final = "@master"
"""Among the hosts of an action, this stands for the last master, or for the first host if there is none."""
STANDBYS: Final = "@standbys"
"""Stands for the other nodes that are not witnesses."""
_MASTER_MARK: Final = "master-"
STOP: Final = """\
systemctl cat corolistener >/dev/null 2>&1 || exit 0
systemctl -q disable --now corolistener && systemctl stop corolistener-guard corolistener-leaving"""
_REMOVE_TRACES: Final = """\
for drop_in in /run/systemd/system/*.d/50-corolistener*.conf; do
    [ ! -e "$drop_in" ] || { rm "$drop_in" && rmdir --ignore-fail-on-non-empty "${drop_in%/*}"; } || exit
done
rm -rf /run/corolistener/* /run/coroctl-links.json
for family in arp inet netdev; do nft delete table $family corolistener 2>/dev/null; done
systemctl daemon-reload"""


def steps_of(now: Situation) -> Iterator[Step]:
    """Yield the way back from any point of the set-up. No unit is started until all hosts have stopped theirs."""
    hosts = (MASTER, STANDBYS)
    nodes = (*hosts, *now.witnesses)
    has_database = now.recipe is not None and now.recipe.name == postgresql.RECIPE
    yield Step("stop corolistener", (Run(nodes, STOP),))
    stop = (former("save_units", ["corosync.service"]), former("stop_units"), "systemctl stop corosync || [ $? = 5 ]")
    yield Step("stop the cluster's units", tuple(Run(nodes, command) for command in stop))
    if has_database:
        copies, original = Run((STANDBYS,), postgresql.KEEP_COPY_DISABLED), Run((MASTER,), postgresql.END_RECOVERY)
        yield Step("end the replication", (copies, original, Run(hosts, postgresql.RELEASE)), phase=Phase.RESTART)
    yield Step("restore the files", (Run(nodes, former("restore_files")), Run(nodes, _REMOVE_TRACES)))
    restarts = (Run(hosts, command) for command in (now.recipe.after_undo if now.recipe else ()))
    yield Step("restart the recipe's programs", tuple(restarts), phase=Phase.RESTART)
    yield Step("restore the units", (Run(nodes, former("start_units")),))
    if has_database:
        own = Run((STANDBYS,), postgresql.START_IF_ENABLED)
        yield Step(
            "start PostgreSQL as a single server", (Run((MASTER,), postgresql.START_ALONE), own), phase=Phase.RESTART
        )


class Undo:
    """One run of ``--undo``, on the hosts that have the record. Creating it changes nothing, and may raise Refused."""

    def __init__(self, plan: Plan, hosts: Sequence[Facts], progress: Progress) -> None:
        self._plan, self._progress = plan, progress
        self._is_untouched = not plan.has_passed(Phase.SAVE, progress)
        self._hosts = {host.name: host for host in hosts}
        self._servers = plan.options["hosts"].split(",")
        self._has_database = plan.options.get("recipe") == postgresql.RECIPE
        self._settled = next((name for name in self._servers if _MASTER_MARK + name in progress.marks), "")
        self._serving = "" if self._settled else self._present_master()
        self._master = self._settled or self._serving or self._servers[0]
        self._standbys = [name for name in self._servers if name != self._master]
        if not self._settled and not self._has_newest_data(self._serving):
            raise Refused("no node is master, so it is unknown which database is the newest: see coroctl status")

    def summary(self) -> Iterator[str]:
        yield f"Plan: take the cluster of {listed(self._plan.nodes)} apart"
        if self._is_untouched:
            yield "The set-up has not stopped the service, which goes on running. Files return to their former state."
            return
        is_move = "from_keepalived" in self._plan.options
        if is_move:
            yield "keepalived takes the virtual IP back."
        elif self._plan.cluster.listener.cloud_ip:
            yield "corolistener stops the service, and gives up the virtual IP."
        yield "Files and units return to their state before the set-up. Packages and data stay."
        if self._has_database:
            yield f"PostgreSQL goes on alone on {self._master}, which has the newest data. Its copies stay disabled."
        elif self._serving:
            yield f"{self._serving} is master now. What the service has stored on its local disks stays there."
            if self._plan.options.keys() & {"service", "recipe"}:
                yield "The service starts again where it ran before the set-up, with the data that those hosts have."

    def hold_role(self) -> None:
        """Keep the role from moving while the daemons stop, and record where it is.

        Without a database, a handover does no harm, and a broken cluster must not prevent its own removal.
        """
        if self._settled:
            return
        if self._has_database and self._present_master() != self._serving:
            raise CoroctlError("the master has changed since the plan was shown")
        self._progress.mark(record.UNDOING)
        login = self._hosts[self._master].login
        for name in self._standbys:
            if self._serving:
                (login.output if self._has_database else login.run)(f"coroctl suspend {name} --yes")
            elif self._has_database:
                self._hosts[name].login.output(STOP)
        if self._has_database and not self._has_newest_data(self._present_master()):
            raise CoroctlError(f"{self._master} is no longer master: see coroctl status, and resume the standbys")
        self._progress.mark(_MASTER_MARK + self._master)

    def steps(self) -> Iterator[Step]:
        """Yield the stored steps with addresses in place of MASTER and STANDBYS."""
        nodes = self._plan.nodes
        meant = {MASTER: [nodes[self._master]], STANDBYS: [nodes[name] for name in self._standbys]}
        if self._is_untouched:
            yield Step("leave the service alone", (Run(tuple(nodes.values()), former("forget_service")),))
        for step in self._plan.undo:
            if self._is_untouched and step.phase is Phase.RESTART:
                continue
            actions = (
                action._replace(hosts=tuple(one for host in action.hosts for one in meant.get(host, [host])))
                for action in step.actions
            )
            yield step._replace(actions=tuple(actions))

    def _has_newest_data(self, serving: str) -> bool:
        if serving or not self._has_database:
            return serving in ("", self._master)
        return all(self._hosts[name].passes(postgresql.HAS_OWN_DATABASE) for name in self._servers[1:])

    def _present_master(self) -> str:
        """Return the host that says that it is master. Raises Refused if the cluster may have VMs."""
        for host in (self._hosts[name] for name in self._servers):
            snapshot = proof.snapshot_of(host.login)
            vms = snapshot.vm_summary if snapshot else None
            if vms.managed if vms else host.passes("coroctl inventory export >/dev/null"):
                raise Refused("the cluster manages VMs: release each with coroctl vm forget, while corolistener runs")
            if snapshot and snapshot.master is not None and named(snapshot, snapshot.master) == host.name:
                return host.name
        return ""
