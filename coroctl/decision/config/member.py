"""Handle the configuration as a member: what this node has loaded, what it accepts, and how it gets the decided file.

Accepting an entry is a promise like a vote (C3). A member accepts an entry only under a ballot whose term is not below
its vote's, never while a vote is on its way to the disk, and grants no vote while an entry is on its way there. So the
winner of a later majority of votes hears of every entry that a former holder may have had decided, and decides it first
(config/rollout.py). That, and loading only what is decided, is why no two files of one version are ever loaded.
An entry that is stored in the state file (`needs_no_file`) holds up no vote: every later vote is stored with it.

A file that is loaded by hand determines at once how its node behaves, and nothing about votes (C8).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import Alarm, FetchFile, LoadFile, LogEvent, StageFile
from coroctl.decision.lease import peers
from coroctl.decision.lease.eligibility import removed
from coroctl.decision.lease.voter import floor
from coroctl.decision.lease_types import FIRST, NOBODY, LeaseState, Proposal
from coroctl.decision.log import alarm, log, over
from coroctl.decision.state import LoadFailure

if TYPE_CHECKING:
    from coroctl.decision.lease_types import Entry, Identity
    from coroctl.decision.settings import Settings
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

RETRY_US = 500_000
BY_HAND_US = 1_000_000
"""After this time a file that is not the cluster's raises an alarm: enough to edit the file by hand on all nodes."""
MOST_RETRY_US = 16 * RETRY_US
"""The longest wait before a file that corosync refused is loaded again: each attempt disturbs every node's corosync."""


def loaded(ctx: StepContext, settings: Settings) -> None:
    """Note that corosync has loaded a file, whoever put it there."""
    files = ctx.files
    if settings.identity != files.loaded.identity:
        log(ctx, LogEvent.CONFIGURATION, settings.identity)
    if (role_change := ctx.role_change).has_resources:
        ctx.role_change = role_change._replace(
            had_service=role_change.had_service or files.settings.service,
            had_address=role_change.had_address or files.settings.address,
        )
    ctx.files = files._replace(settings=settings, loaded=settings.entry, loaded_at=ctx.now)
    if ctx.decided.ballot == FIRST and ctx.disk.wanted.vote is None:
        peers.go_by(ctx, settings.entry)  # there was no master yet
    if files.loading is not None:
        ctx.files = ctx.files._replace(loading=None, number=0, fetched=None, load_failure=None)


def follow(ctx: StepContext) -> None:
    """Begin one file operation at a time: accept the proposed entry, or else get the decided file."""
    files, target = ctx.files, ctx.decided.identity
    compare(ctx, target)
    if files.number or not ctx.is_due(files.retry_at):
        return
    proposal = proposed(ctx)
    if proposal is not None:
        accept(ctx, proposal)
    elif target.version > files.loaded.identity.version and not removed(ctx) and not files.settings.read_only:
        catch_up(ctx, target)


def proposed(ctx: StepContext) -> Proposal | None:
    """Return the proposal with the highest ballot, if this node may still accept it."""
    disk, change = ctx.disk, ctx.operations.change
    if not ctx.disk.wanted.trusted:
        return peers.accepted_elsewhere(ctx)
    own = change.proposal if change is not None and ctx.claim.lease_state is LeaseState.HOLDER else None
    every = filter(None, (own, *(advertised.proposal for advertised in ctx.heard.values())))
    found = max(every, key=lambda one: one.entry.ballot, default=None)
    if found is None or disk.wanted.vote != disk.durable.vote or found.entry.ballot.term < floor(disk.wanted):
        return None
    return found if found.entry.ballot > peers.newest_known(ctx) else None


def accept(ctx: StepContext, proposal: Proposal) -> None:
    """Store the entry with its file, which may have to be fetched first. With a database, a loaded file will do."""
    entry = proposal.entry
    if needs_no_file(ctx, entry) or (entry.replication is not None and entry.identity == ctx.files.loaded.identity):
        ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(accepted=entry))
        return
    if not is_here(ctx, entry.identity):
        stays = entry.identity.version <= ctx.files.loaded.identity.version  # C7 replaces only a lower version.
        fetch(ctx, entry.identity, proposal.source, whatever_own=stays)
        return
    number = ctx.number()
    ctx.files = ctx.files._replace(number=number, staging=entry)
    ctx.do(StageFile(number, entry))


def needs_no_file(ctx: StepContext, entry: Entry) -> bool:
    """Return True if the entry is stored with the vote: a majority has its file, and a failover may wait for it (R12).

    So every node that can vote can accept it, also with a full disk or a file of its own. D5 needs the same.
    """
    return bool(entry.replication or entry.fenced or ctx.decided.fenced) and entry.identity == ctx.decided.identity


def is_here(ctx: StepContext, identity: Identity) -> bool:
    """Return True if this node has the file already."""
    files = ctx.files
    return identity in (files.loaded.identity, files.fetched, files.staged.identity if files.staged else None)


def fetch(ctx: StepContext, identity: Identity, source: NodeId, *, whatever_own: bool = False) -> None:
    number = ctx.number()
    ctx.files = ctx.files._replace(number=number, fetching=identity)
    ctx.do(FetchFile(number, identity, source, whatever_own))


def load(ctx: StepContext, identity: Identity) -> None:
    """Have corosync load a file, unless corosync refused that file a moment ago."""
    trouble = ctx.files.load_failure
    if trouble is not None and trouble.identity == identity and not ctx.is_due(trouble.until):
        return
    number = ctx.number()
    ctx.files = ctx.files._replace(number=number, loading=identity)
    ctx.do(LoadFile(number, identity))


def catch_up(ctx: StepContext, target: Identity) -> None:
    """Fetch and load the cluster's file, since this node has loaded a lower version (C7).

    Another file with the same or a higher version only raises an alarm: an operator decides about it (config/adopt.py).
    """
    if is_here(ctx, target):
        # Otherwise a restart might leave this node with the new file and the former votes.
        if ctx.disk.durable.decided == ctx.decided:
            load(ctx, target)
    elif (source := source_of(ctx, target)) != NOBODY:
        fetch(ctx, target, source)


def compare(ctx: StepContext, target: Identity) -> None:
    """Raise and end the alarms about a file made by hand on this node, and about one that a member could not store."""
    own = ctx.files.loaded.identity
    if Alarm.NOT_STAGED in ctx.alarms and all(advertised.identity == target for advertised in ctx.heard.values()):
        over(ctx, Alarm.NOT_STAGED)
    if target.version > own.version or target == own:
        over(ctx, Alarm.CONFLICT, Alarm.MINORITY)
    elif ctx.is_due(ctx.files.loaded_at + BY_HAND_US):
        same = target.version == own.version
        over(ctx, Alarm.MINORITY if same else Alarm.CONFLICT)
        if same or not may_be_the_clusters(ctx, own):
            alarm(ctx, Alarm.CONFLICT if same else Alarm.MINORITY, str(own))


def may_be_the_clusters(ctx: StepContext, own: Identity) -> bool:
    """Return True while this node cannot tell whether the file that it has started with was or will be decided.

    Its stored decision is from before it went down, and the file may have come since, by `coroctl fetch` or by hand.
    Only a holder knows the newest decision, once it has decided what was accepted (C4) or loaded by a majority (C8).
    """
    files, others = ctx.files, ctx.heard.values()
    if files.loaded_at > ctx.instance.grants_from:
        return False
    if LeaseState.HOLDER not in (ctx.claim.lease_state, *(one.lease_state for one in others)):
        return True
    entries = [files.staged, *(one.staged for one in others), *(one.proposal.entry for one in others if one.proposal)]
    if any(entry and entry.identity == own and entry.ballot > ctx.decided.ballot for entry in entries):
        return True
    having = peers.having(ctx, own)
    return files.voters.has_majority(having) and peers.voters_of(ctx, files.loaded.votes).has_majority(having)


def source_of(ctx: StepContext, identity: Identity) -> NodeId:
    """Return a node that is heard and has loaded the file; else any that has accepted an entry for it; else NOBODY."""
    if loaded := [node for node, advertised in ctx.heard.items() if advertised.identity == identity]:
        return loaded[0]
    accepted = [node for node, one in ctx.heard.items() if one.staged is not None and one.staged.identity == identity]
    return accepted[ctx.draw % len(accepted)] if accepted else NOBODY


def fetched(ctx: StepContext, number: int, identity: Identity) -> None:
    """Note that the file has arrived. It is not stored yet."""
    if number == ctx.files.number:
        ctx.files = ctx.files._replace(number=0, fetching=None, fetched=identity)


def staged(ctx: StepContext, number: int, entry: Entry) -> None:
    """Note that the entry is on disk. The next heartbeat acknowledges it."""
    if number == ctx.files.number:
        ctx.files = ctx.files._replace(number=0, staging=None, staged=entry)
        log(ctx, LogEvent.STAGED, entry.identity)


def failed(ctx: StepContext, number: int) -> None:
    """Allow a new attempt after a while. After a failed load, the wait doubles each time."""
    files = ctx.files
    if number != files.number:
        return
    if files.loading is not None:
        ctx.files = files._replace(load_failure=worse(files.load_failure, files.loading, ctx.now))
    else:
        ctx.files = files._replace(retry_at=ctx.now + RETRY_US, fetched=None)
    ctx.files = ctx.files._replace(number=0, fetching=None, staging=None, loading=None)


def worse(trouble: LoadFailure | None, identity: Identity, now: int) -> LoadFailure:
    """Return the record of one more failed attempt to load that file, with the next wait."""
    wait_us = RETRY_US
    if trouble is not None and trouble.identity == identity:
        wait_us = min(2 * trouble.wait_us, MOST_RETRY_US)
    return LoadFailure(identity, wait_us, now + wait_us)
