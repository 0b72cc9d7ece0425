"""Carry steps out over ssh, show the progress, and report the state of each host if a step fails."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.errors import CoroctlError, HostError
from coroctl.setup.hosts import packages
from coroctl.setup.hosts.long_work import reported
from coroctl.setup.steps import Copy, Run, Step
from coroctl.shell_commands import word
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from coroctl.setup.hosts.login import Login
    from coroctl.setup.hosts.record import Progress
    from coroctl.setup.steps import Action


class StepFailed(CoroctlError):
    def __init__(self, cause: str, states: Iterator[str]) -> None:
        super().__init__("\n".join((cause, *states)))
        self.cause = cause


class Task(NamedTuple):
    """A step that this program carries out itself, such as a wait. It fails by raising CoroctlError."""

    title: str
    work: Callable[[], object]


def carry_out(
    steps: Sequence[Step | Task],
    hosts: Mapping[str, Login],
    progress: Progress | None = None,
    *,
    series: str = "step",
    units: Sequence[str] = (),
) -> None:
    """Run the steps on the hosts, which are given by address. Raises CoroctlError, with the states of `units`.

    With `progress`, a Step that is marked as done is skipped; `series` begins the names of the marks.
    """
    steps = [step for step in steps if isinstance(step, Task) or step.actions]
    for number, step in enumerate(steps, start=1):
        mark = f"{series}-{number}"
        if progress and mark in progress.marks:
            continue
        print(f"[{number}/{len(steps)}] {plain(step.title)}", flush=True)
        actions = step.actions if isinstance(step, Step) else ()
        work = [(place, action, host) for place, action in enumerate(actions) for host in action.hosts]
        done = 0
        try:
            for place, action, host in work:
                with reported(_activity(step, hosts[host])):
                    _perform(action, hosts[host], hosts, progress, f"{mark}-{place}")
                done += 1
            if isinstance(step, Task):
                with reported("still running"):
                    step.work()
            elif progress:
                progress.mark(mark)
        except CoroctlError as error:
            order = [host for *_, host in work]
            states = _states(hosts, number, order[:done], order[done:], units)
            raise StepFailed(f"step {number} ({plain(step.title)}) failed: {error}", states) from None


def _activity(step: Step | Task, login: Login) -> str:
    """Return what the step is waiting for on that host. apt prints nothing, even while another apt has its lock."""
    if step.title == packages.TITLE:
        return f"apt is still installing on {login.name}, or waiting for its lock"
    return f"still running on {login.name}"


def _perform(action: Action, login: Login, hosts: Mapping[str, Login], progress: Progress | None, mark: str) -> None:
    if isinstance(action, Run):
        result = login.run(progress.once(mark, action.command) if progress else action.command)
        if result.code:
            raise login.failure(action.command, result)
    elif isinstance(action, Copy):
        login.write(action.target or action.path, hosts[action.source].read(action.path), action.mode, *action.options)
    else:
        login.write(action.path, action.text.encode(errors="surrogateescape"), action.mode)


def _states(
    hosts: Mapping[str, Login], number: int, done: Sequence[str], left: Sequence[str], units: Sequence[str]
) -> Iterator[str]:
    yield "The state of each host:"
    for address, login in hosts.items():
        stage = "done" if address not in left else "incomplete" if address in (*done, left[0]) else "not begun"
        part = f"step {number} {stage}; " if address in (*done, *left) else ""
        yield plain(f"  {login.name}: {part}{_units(login, ('corosync', 'corolistener', *units))}")


def _units(login: Login, units: Sequence[str]) -> str:
    try:
        states = [login.run(f"systemctl is-active -- {word(unit)}").text.strip() or "unknown" for unit in units]
    except HostError as error:
        return f"its units are unknown ({error.reason})"
    return ", ".join(f"{unit} {state}" for unit, state in zip(units, states, strict=True))
