"""Provide the whole core: step(state, input) -> (state, actions), and `boot` for a daemon's first step.

The core is pure: no clock, no I/O, no randomness, no log of its own. Time and random numbers come in with each input;
actions go out as data, in the order that actions.py explains; their results come back as inputs. A step takes the event
in, judges this node, acts by its lease state, follows the configuration, stores, and sends.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, assert_never

from coroctl.decision import election, events, last_resort, probes
from coroctl.decision.actions import Action, Alarm, Wake
from coroctl.decision.config import adopt, closed_ports, member, requests, rollout
from coroctl.decision.fast_path import can_take_fast_path, is_idle
from coroctl.decision.heartbeat import send_again, send_if_due
from coroctl.decision.lease import (
    cleanup,
    eligibility,
    former_holders,
    holder,
    peers,
    persistence,
    promotion,
    quorum,
    voter,
)
from coroctl.decision.lease_types import FIRST, Entry, LeaseState, PersistentState, Reason, RuntimeState
from coroctl.decision.log import alarm
from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.replicas import lag, own_copy
from coroctl.decision.settings import Settings, Voters
from coroctl.decision.state import (
    DaemonInstance,
    Disk,
    Environment,
    Files,
    LastResort,
    LeaseHolderState,
    RoleChange,
    State,
    StepContext,
    VoterState,
)

if TYPE_CHECKING:
    from coroctl.model import NodeId


def step(state: State, given: events.Input) -> tuple[State, list[Action]]:
    """Process one event. Return the new state, and the actions in the order in which they must be carried out."""
    ctx = StepContext(state, given.now, given.draw)
    holder.check_clock(ctx)
    absorb(ctx, given.event)
    return repeat(ctx, state) if can_take_fast_path(ctx, state, given.event) else conclude(ctx, state)


def repeat(ctx: StepContext, before: State) -> tuple[State, list[Action]]:
    """End a step on the fast path: renew the lease, and send the last advertised state again if a heartbeat is due."""
    holder.renew(ctx)
    if ctx.now < before.wake:
        ctx.wake_at(before.wake)
    else:
        send_again(ctx)
    ctx.do(Wake(ctx.wake))
    return ctx.close(), ctx.actions


def conclude(ctx: StepContext, before: State) -> tuple[State, list[Action]]:
    """Draw every conclusion from what is known now, and end the step."""
    peers.find_heard(ctx)
    if ctx.alarms:
        peers.end_alarms(ctx)
    if not ctx.disk.wanted.trusted:
        voter.regain_trust(ctx)
    own_copy.follow(ctx)
    probes.review(ctx)
    last_resort.review(ctx)
    eligibility.judge(ctx)
    survey = election.run_lease_state(ctx)
    own_copy.follow(ctx)  # This node may have become the holder, or the master.
    eligibility.update_role(ctx, survey)
    if ctx.files.adopting is not None:
        adopt.follow(ctx, ctx.files.adopting)
    member.follow(ctx)
    if ctx.role_change.cleaning:
        cleanup.retry_clean(ctx)
    persistence.flush(ctx)
    ctx.idle_until = ctx.wake if is_idle(ctx, before) else 0  # `send_if_due` adds the heartbeat's deadline.
    if ctx.instance.counter_stored:
        send_if_due(ctx, survey)
    ctx.do(Wake(ctx.wake))
    return ctx.close(), ctx.actions


def absorb(ctx: StepContext, event: events.Event) -> None:  # noqa: C901  (one line an event: a table in the form of a match)
    """Store what the event reports in `ctx`."""
    match event:
        case events.Heard(received):
            if peers.heard(ctx, received):
                voter.renew(ctx, received.advertised)
        case events.Noticed(sender, message_id):
            peers.noticed(ctx, sender, message_id)
        case events.Tick():
            pass
        case events.Membership():
            quorum.note_membership(ctx, event)
        case events.CorosyncGone():
            quorum.note_corosync_gone(ctx)
        case events.Uplink(carrier, ping):
            ctx.environment = ctx.environment._replace(carrier=carrier, ping=ping)
            ctx.probes = ctx.probes._replace(target_lost_at=0 if ping else ctx.probes.target_lost_at or ctx.now)
        case events.ServiceNetwork(cut_off):
            ctx.environment = ctx.environment._replace(cut_off=cut_off)
        case events.HostsSilent(silent):
            ctx.probes = ctx.probes._replace(silent_since=ctx.now if silent else 0)
        case events.Probed():
            probes.probed(ctx, event)
        case events.ClientsWatched(served, restarting):
            peers.find_heard(ctx)
            probes.looked(ctx, served=served, restarting=restarting)
        case events.ServiceRestarted(units):
            probes.restarted(ctx, units)
        case events.ReadinessChanged(ready):
            ctx.probes = ctx.probes._replace(ready=ready)
        case events.Guard(runs):
            ctx.environment = ctx.environment._replace(guard_runs=runs)
        case events.Systemd(answers):
            ctx.environment = ctx.environment._replace(systemd_answers=answers)
        case events.NodeChecked(reason):
            ctx.environment = ctx.environment._replace(check=reason)
        case events.SharedDisk(mounts):
            ctx.environment = ctx.environment._replace(shared_disk=mounts)
        case events.PositionRead(term, position):
            own_copy.read(ctx, term, position)
        case events.PositionFailed():
            own_copy.failed(ctx)
        case events.CaughtUp(term):
            lag.note_caught_up(ctx, term)
        case events.Synchronous(ballot):
            ctx.replica = ctx.replica._replace(synchronous=ballot)
        case events.Stored(number):
            persistence.stored(ctx, number)
        case events.StoreFailed(number, why):
            persistence.failed(ctx, number, why)
        case events.DeadManCommitted(ticket):
            holder.committed(ctx, ticket)
        case events.DeadManRefused(ticket):
            holder.refused(ctx, ticket)
        case events.Killed():
            cleanup.killed(ctx)
            holder.unguard(ctx)
        case events.MountBusy():
            cleanup.serves_no_more(ctx)
        case events.DiskStillUsable():
            peers.find_heard(ctx)
            eligibility.judge(ctx)
            election.take_back(ctx)
        case events.Done(number, what):
            promotion.done(ctx, number, what)
        case events.Failed(number, what, why):
            peers.find_heard(ctx)
            promotion.failed(ctx, number, what, why)
        case events.Late(number):
            promotion.late(ctx, number)
        case events.ServiceLost(why, shutdown, hung):
            peers.find_heard(ctx)
            promotion.service_lost(ctx, why, shutdown=shutdown, hung=hung)
        case events.Silenced(node):
            former_holders.silenced(ctx, node)
        case events.RecoveryChanged(is_under_way):
            ctx.environment = ctx.environment._replace(recovers_vms=is_under_way)
        case events.ClosingPorts(nodes):
            closed_ports.closing(ctx, nodes)
        case events.AddressGone(which):
            promotion.address_gone(ctx, which)
        case events.DeadManGone():
            promotion.dead_man_gone(ctx)
        case events.ConfigurationLoaded(settings):
            member.loaded(ctx, settings)
            adopt.loaded(ctx)
        case events.FileEdited(number, identity, settings):
            rollout.edited(ctx, number, identity, settings)
        case events.FileFetched(number, identity):
            member.fetched(ctx, number, identity)
        case events.FileStaged(number, entry):
            member.staged(ctx, number, entry)
        case events.FileFailed(number, why):
            adopt.failed(ctx, number, why)
            member.failed(ctx, number)
            rollout.edit_failed(ctx, number, why)
        case events.Asked(request):
            peers.find_heard(ctx)
            ask = adopt.asked if request.edit.verb is ChangeKind.ADOPT else requests.asked
            ask(ctx, request)
        case events.Relayed(_, request):
            peers.find_heard(ctx)
            requests.relayed(ctx, request)
        case events.Answered(answer):
            requests.end_request(ctx, answer)
        case events.VmCoreAnswered(origin, answer):
            requests.answer(ctx, origin, answer)
        case events.VmStatusChanged(vm_status):
            ctx.vm_status = vm_status
        case events.Stop():
            ctx.instance = ctx.instance._replace(stopping=True)
        case _:
            assert_never(event)


class Start(NamedTuple):
    """What the daemon finds when it starts."""

    node: NodeId
    boot: int
    settings: Settings
    now: int
    draw: int
    record: PersistentState | None
    """None if the state on disk was lost or damaged. A node that never ran has PersistentState()."""
    run: RuntimeState | None
    members: frozenset[NodeId] = frozenset()
    quorate: bool = False
    serving: bool = False
    """True if the address, the lock file and the service are in place."""
    staged: Entry | None = None
    mutation_flags: MutationFlags = NO_MUTATION
    shared_disk: bool = False
    """True if the service mounts a block device, as far as that is known yet."""
    first: bool = False
    """True if no daemon has ever run on this node: then a missing state is no loss."""


def boot(start: Start) -> tuple[State, list[Action]]:
    """Run a daemon's first step (L9, L15): resume its own lease if every condition holds, else clean up and wait."""
    record, settings = start.record or PersistentState(trusted=False), start.settings
    agreed = start.record is not None and agrees(start.run, record, start.boot)
    renews = agreed and record.trusted and renewable(start, record)
    grants_from = start.now + max(settings.promise_us, record.promise_us)
    counter = record.counter + 1
    random_bits = start.draw & ((1 << peers.COUNTER_SHIFT) - 1)
    wanted = starting_record(start, record, keep_vote=agreed)._replace(counter=counter)
    voters = Voters.of(wanted.decided.votes, majority=start.mutation_flags.majority)
    ctx = StepContext(
        State(
            DaemonInstance(
                start.node,
                start.boot,
                (counter << peers.COUNTER_SHIFT) + random_bits,
                start.mutation_flags,
                grants_from=grants_from,
                holdoff_until=start.now + settings.holdoff_us,
            ),
            Files(settings, settings.entry, start.now, voters, start.staged),
            Disk(wanted, record),
            Environment(start.members, start.quorate, majority_at=start.now, shared_disk=start.shared_disk),
            voter_state=starting_ballots(start, record, agreed=agreed),
        ),
        start.now,
        start.draw,
    )
    if not wanted.trusted and not start.first:
        alarm(ctx, Alarm.OLDER_STATE if record.trusted else Alarm.STATE_LOST)
    if start.run is not None and start.run.boot == start.boot and start.run.left_at:
        reason = Reason.HAS_FAILED if start.run.has_failed else Reason.WAS_UNREACHABLE
        ctx.last_resort = LastResort(reason, start.run.left_at)
        ctx.probes = ctx.probes._replace(tried=True)
    if renews:
        resume(ctx, start, record)
    else:
        ctx.role_change = ctx.role_change._replace(guard_until=start.run.guard_until if start.run is not None else 0)
        cleanup.clean(ctx, cleanup.CLEAN_UP)
    return conclude(ctx, before=ctx.close())  # There is no earlier state.


def older(run: RuntimeState | None, record: PersistentState, boot_id: int) -> bool:
    """Return True if /run of this boot has a later run or vote than the disk: an old copy of the disk was restored."""
    if run is None or run.boot != boot_id:
        return False
    voted = record.vote.term if record.vote else record.floor
    return run.counter > record.counter or (run.vote is not None and run.vote.term > voted)


def agrees(run: RuntimeState | None, record: PersistentState, boot_id: int) -> bool:
    """Return True if /run is of this boot and matches the disk: then the vote on disk is surely the last one given."""
    return run is not None and run.boot == boot_id and run.counter == record.counter and run.vote == record.vote


def renewable(start: Start, record: PersistentState) -> bool:
    """Return True if the recorded lease is this node's own, not given up, and ended less than the slack ago (L15).

    Return False if the disk does not say yet which former holders this lease waits for (former_holders.py).
    """
    run, vote = start.run, record.vote
    if run is None or vote is None or vote.node != start.node or vote == record.given_up or not run.lease_until:
        return False
    if record.decided.takeover_waits and record.former.before != vote.term:
        return False
    return start.now < run.lease_until + record.promise_us - run.lease_us


def resume(ctx: StepContext, start: Start, record: PersistentState) -> None:
    """Resume the recorded lease with address and service untouched. It counts again with this run's first echoes."""
    run = start.run
    assert run is not None
    ctx.claim = LeaseHolderState(
        LeaseState.HOLDER,
        record.vote,
        since=ctx.now,
        until=run.lease_until + record.promise_us - run.lease_us,
        lease_us=run.lease_us,
        promise_us=record.promise_us,
        service_from=ctx.now + start.settings.service_kill_us,
        resumed=True,
    )
    # A node that does not serve has nothing to keep, and must not begin to serve without quorum.
    if start.serving and not start.quorate:
        quorum.assume_restart(ctx)
    # The guard stays armed for the former run until echoes of this one prolong the lease.
    ctx.role_change = RoleChange(
        serving=start.serving, has_resources=start.serving, started=ctx.now, guard_until=run.guard_until
    )
    if not start.serving:
        cleanup.clean(ctx, cleanup.CLEAN_UP)
    elif record.vote is not None and record.former.before == record.vote.term:
        # A master that serves had no former holder left to wait for, whatever the disk still says.
        former_holders.replace(ctx, record.former._replace(lease_ids=()))


def starting_record(start: Start, record: PersistentState, *, keep_vote: bool) -> PersistentState:
    """Return the state to store. A vote that /run does not confirm is only a floor for terms (L9)."""
    if not keep_vote:
        record = record._replace(vote=None, floor=voter.floor(record), former=former_holders.after_vote(record))
    if record.decided.ballot == FIRST:  # before the first decision, the node's own file decides
        record = record._replace(decided=start.settings.entry)
    elif not record.decided.identity.digest:  # from the state of release 0.1
        own = start.settings.entry
        record = record._replace(decided=own._replace(ballot=record.decided.ballot, votes=record.decided.votes))
    return record._replace(trusted=record.trusted and not older(start.run, record, start.boot))


def starting_ballots(start: Start, record: PersistentState, *, agreed: bool) -> VoterState:
    """Return the voter's state. The last promise may be as young as the former run's end: it is kept for P from now."""
    term = max(voter.floor(record), *(one.ballot.term for one in (record.decided, start.staged) if one))
    until = start.now + record.promise_us if agreed and record.vote else 0
    return VoterState(until, record.promise_us, given_up=record.given_up, term=term)
