"""Begin steps, and clean up what must be gone before a lease is released or a node is promoted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import RunStep, Step

if TYPE_CHECKING:
    from coroctl.decision.state import State, StepContext

CLEAN_UP = (Step.SILENCE_ADDRESS, Step.REMOVE_ADDRESS, Step.KILL_SERVICE, Step.UNLOCK)
"""SILENCE_ADDRESS comes first: it silences the address at once, however long the other steps take."""
RETRY_US = 200_000


def begin(ctx: StepContext, step: Step, before: int = 0) -> int:
    """Ask the daemon to carry out a step. Return the step's number; the event that ends the step has it, too."""
    number = ctx.number()
    ctx.do(RunStep(number, step, before))
    return number


def is_awaited(state: State, action: RunStep) -> bool:
    """Return True if the core still wants a step whose turn has come: it may have given the step up meanwhile."""
    return not action.before or action.number == state.role_change.number


def clean(ctx: StepContext, steps: tuple[Step, ...]) -> None:
    """Begin steps that are repeated until they succeed."""
    under_way = tuple((step, begin(ctx, step)) for step in steps)
    rest = tuple(one for one in ctx.role_change.cleaning if one[0] not in steps)
    ctx.role_change = ctx.role_change._replace(cleaning=(*rest, *under_way), cleaning_at=ctx.now + RETRY_US)


def cleaned(ctx: StepContext, step: Step, number: int) -> None:
    """Remove a clean-up step that has succeeded from the list."""
    if (step, number) in ctx.role_change.cleaning:
        rest = tuple(one for one in ctx.role_change.cleaning if one != (step, number))
        ctx.role_change = ctx.role_change._replace(cleaning=rest)


def clean_failed(ctx: StepContext, step: Step, number: int) -> None:
    """Mark a failed clean-up step with number 0, so that `retry_clean` begins it again."""
    if (step, number) in ctx.role_change.cleaning:
        marked = tuple((one, 0 if one is step else its) for one, its in ctx.role_change.cleaning)
        ctx.role_change = ctx.role_change._replace(cleaning=marked, cleaning_at=ctx.now + RETRY_US)


def retry_clean(ctx: StepContext) -> None:
    """Begin failed clean-up steps again, RETRY_US after the last failure."""
    failed = tuple(step for step, number in ctx.role_change.cleaning if not number)
    if failed and ctx.is_due(ctx.role_change.cleaning_at):
        clean(ctx, failed)


def killed(ctx: StepContext) -> None:
    """Note that a KILL_SERVICE has ended the service's processes, although the units' own clean-up goes on."""
    if is_killing(ctx):
        ctx.role_change = ctx.role_change._replace(killed=True)
    serves_no_more(ctx)


def serves_no_more(ctx: StepContext) -> None:
    """Stop saying that this node serves, if the rest of its demotion may take long."""
    if ctx.role_change.demoting:
        ctx.role_change = ctx.role_change._replace(serving=False)


def is_killing(ctx: StepContext) -> bool:
    return any(step is Step.KILL_SERVICE for step, _ in ctx.role_change.cleaning)


def needs_guard(ctx: StepContext) -> bool:
    """Return True if a clean-up step is left that the guard would have to complete. It must not kill a unit's own."""
    return any(step is not Step.KILL_SERVICE or not ctx.role_change.killed for step, _ in ctx.role_change.cleaning)


def holds_back_release(ctx: StepContext) -> bool:
    """Return True if a release would promise too much: the virtual IP may be live, or a shared disk mounted (L12)."""
    mounts = ctx.environment.shared_disk and ctx.instance.mutation_flags.release_after_unmount
    return may_still_speak(ctx) or (mounts and is_killing(ctx))


def may_still_speak(ctx: StepContext) -> bool:
    """Return True if the virtual IP may still be live, because the kernel has not confirmed a SILENCE_ADDRESS."""
    return any(step is Step.SILENCE_ADDRESS for step, _ in ctx.role_change.cleaning)
