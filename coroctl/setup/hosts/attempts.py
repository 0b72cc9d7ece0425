"""Carry out a confirmed plan or its undo, and decide what follows from a failure."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING

from coroctl.conf.cluster import unit_names
from coroctl.errors import CoroctlError, HostError
from coroctl.setup.hosts import ports, proof, put_back, record, service_ports
from coroctl.setup.hosts.plan import new_problems
from coroctl.setup.hosts.runner import StepFailed, Task, carry_out
from coroctl.setup.hosts.undo import Undo
from coroctl.setup.steps import Phase
from coroctl.setup.waiting import FROM_KEEPALIVED, PLAIN
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.setup.hosts.login import Login
    from coroctl.setup.hosts.record import Plan, Progress
    from coroctl.setup.hosts.survey import Facts
    from coroctl.setup.steps import Step

RESUME = "Run the same command again to continue, or add --undo to go back."
_UNTOUCHED = "The service was not stopped. To change a setting, first run --undo, which leaves it running."
_MAY_BE_DOWN = "The former service may be stopped, and clients may get no answer."
_INTERRUPTED = "\nInterrupted. A command that has begun on a host runs to its end."


def attempt(plan: Plan, hosts: Sequence[Facts], progress: Progress, *, is_resumed: bool) -> None:
    """Only the run that has saved the units' states puts them back by itself: later, the service may run elsewhere."""
    may_put_back = not plan.has_passed(Phase.SAVE, progress) and proof.can_drill(plan.cluster)

    def advice() -> str:
        if plan.has_passed(Phase.JOIN, progress):
            return RESUME
        return f"{_MAY_BE_DOWN if plan.has_passed(Phase.SAVE, progress) else _UNTOUCHED}\n{RESUME}"

    try:
        _carry_out(plan, hosts, progress, is_resumed=is_resumed)
    except CoroctlError as error:
        if may_put_back and plan.has_passed(Phase.SAVE, progress) and not plan.has_passed(Phase.JOIN, progress):
            with resumable("The former service is not back on every host: correct any fault, and add --undo."):
                report = _put_back(plan, hosts, progress, error)
            raise CoroctlError(report) from None
        raise CoroctlError(f"{error}\n{advice()}") from None
    except KeyboardInterrupt:
        print(f"{_INTERRUPTED} {advice()}")
        raise


def _carry_out(plan: Plan, hosts: Sequence[Facts], progress: Progress, *, is_resumed: bool) -> None:
    cluster, first, by_address = plan.cluster, hosts[0].login, _by_address(plan, hosts)
    peers = [ports.Peer(node.name, node.addresses, by_address[node.address]) for node in cluster.nodes]

    def look_at_hosts() -> None:
        ports.insist_open(plan.conf.encode(), peers)
        if closed := service_ports.check_ports(cluster, hosts, forced=plan.forced):
            raise CoroctlError(closed)
        is_untouched = not plan.has_passed(Phase.SAVE, progress)
        if is_resumed and (problems := list(new_problems(plan, hosts, is_untouched=is_untouched))):
            raise CoroctlError(f"the ports are open, but the plan no longer fits: {plain('; '.join(problems))}")

    steps = [Task(step.title, look_at_hosts) if step.phase is Phase.PORTS else step for step in plan.steps]
    awaited = partial(proof.awaited, forced=plan.forced)
    steps.append(Task("wait until the cluster is ready", partial(proof.wait_until_ready, first, awaited)))
    if proof.can_drill(cluster):
        steps.append(Task("test a failover with a drill", partial(proof.drill, first, cluster)))
    if plan.format == 1:  # The trial needs the packages of the first step.
        carry_out(steps[:1], by_address, progress)
        ports.insist_open(plan.conf.encode(), peers)
    progress.marks.update(plan.marks(Phase.PORTS))  # The runner marks no task.
    progress.repeat(plan.outdated(progress))
    put_back.restart_daemons([host.login for host in hosts], progress)
    carry_out(steps, by_address, progress, units=_units(plan))
    progress.mark(record.FINISHED)


def _put_back(plan: Plan, hosts: Sequence[Facts], progress: Progress, failure: CoroctlError) -> str:
    """Put the former service back if that is safe. Return the report of the failure."""
    way = FROM_KEEPALIVED if "from_keepalived" in plan.options else PLAIN
    try:
        put_back.stop_unserved([host.login for host in hosts], way, progress)
    except CoroctlError as error:
        verdict = ""
        with suppress(HostError):
            verdict = hosts[0].login.run("coroctl check -v | sed 's/ | .*//; 8q'").last_words
        refusal = f"The former service is not put back, because that may be unsafe: {error}"
        return f"{failure}\n{refusal}\n{_MAY_BE_DOWN}{verdict}\n{RESUME}"
    cause = failure.cause if isinstance(failure, StepFailed) else failure
    print("That step has failed before any master served. Putting the former service back:", flush=True)
    try:
        take_apart(Undo(plan, hosts, progress), plan, hosts, progress)
    except CoroctlError as error:
        raise CoroctlError(f"{cause}\nPutting the former service back has failed, too: {error}") from None
    return f"{cause}\nThe set-up is undone, and the former service runs again. Correct the cause, and start again."


def take_apart(undo: Undo, plan: Plan, keepers: Sequence[Facts], progress: Progress) -> None:
    steps: list[Step | Task] = [Task("suspend the standbys", undo.hold_role), *undo.steps()]
    carry_out(steps, _by_address(plan, keepers), progress, series="undo", units=_units(plan))
    progress.mark(record.UNDONE)
    for host in keepers:
        record.archive(host.login, plan)


def _by_address(plan: Plan, hosts: Sequence[Facts]) -> dict[str, Login]:
    return {plan.nodes[host.name]: host.login for host in hosts}


def _units(plan: Plan) -> tuple[str, ...]:
    return unit_names(plan.cluster.listener.service or "")


@contextmanager
def resumable(advice: str) -> Iterator[None]:
    try:
        yield
    except CoroctlError as error:
        raise CoroctlError(f"{error}\n{advice}") from None
    except KeyboardInterrupt:
        print(f"{_INTERRUPTED} {advice}")
        raise
