"""Define one flag per rule for the mutation test. Production runs NO_MUTATION, and no code there makes other flags.

Each flag names the rule that it breaks when it is False; the code beside the rule reads the flag. A test shows that the
simulator notices each missing rule.
"""

from __future__ import annotations

from typing import NamedTuple


class MutationFlags(NamedTuple):
    """The rules in force. All True is the design; a False breaks one rule, for the mutation test only."""

    promise_outlasts_lease: bool = True
    """L8: a voter keeps its promise for P, longer than the holder counts its lease."""
    candidate_keeps_own_promise: bool = True
    """L11: a candidate is bound by the promise of its own vote."""
    dead_man_ticket: bool = True
    """L6: the commit fails if its ticket has expired. (The daemon's part, and so the simulator's model of it.)"""
    dead_man_from_sending: bool = True
    """L6: the element lives until s + L, not until now + L. (Also the daemon's part.)"""
    vote_after_storing: bool = True
    """L8: no vote is sent before it is stored."""
    release_after_storing: bool = True
    """L12: a release is announced only when it is stored: in /run first, then on the disk."""
    release_after_unmount: bool = True
    """L12: a node whose service mounts a block device announces a release only after the unmount."""
    release_matches_whole_lease_id: bool = True
    """L1, L7: a release frees exactly the lease that it names."""
    vote_is_stored: bool = True
    """L8, L9: term and vote survive a crash."""
    majority: bool = True
    """A majority is more than half of the votes, not half."""
    one_vote_at_a_time: bool = True
    """C5: entries that follow each other differ by one vote at most."""
    known_before_next: bool = True
    """C5: no entry is proposed before a majority reports the last one."""
    former_first: bool = True
    """C4: a new holder first decides what its voters have accepted."""
    former_unless_undecided: bool = True
    """C4: it gives such an entry up only if its voters show that it was not decided."""
    start_holdoff: bool = True
    """L9: a voter that starts grants nothing for P."""
    trusted_vouch: bool = True
    """L9: nodes that have lost their state do not vouch for each other."""
    staging: bool = True
    """C3: an entry is decided only when majorities have accepted it."""
    position_stops_receiving: bool = True
    """R2: a copy accepts nothing from older terms once it has answered. (The program's part.)"""
    position_after_service: bool = True
    """R2: a node answers only when its own service has ended."""
    enough_positions: bool = True
    """R3: a holder needs N - k copies that are not ahead of its own."""
    only_usable_copies: bool = True
    """R3: a node without a usable copy is not one of the N - k."""
    last_master_vouches: bool = True
    """R3: nodes without a usable copy are passed over only beside the last master's copy."""
    follow_only_confirmed: bool = True
    """R3: standbys learn of a master only when it is confirmed."""
    data_term_first: bool = True
    """R4: positions compare by the data term before the offset."""
    yield_to_newer: bool = True
    """R5: a node that is behind leaves the role to the newer copy."""
    hand_over_when_caught_up: bool = True
    """R6: a switchover waits until the replica has caught up."""
    terms_above_data: bool = True
    """R7: no master opens a term below that of the data."""
    term_is_opened_once: bool = True
    """R7: nor a term that is in the data already."""
    copies_by_decided_file: bool = True
    """R8: N, k and the marks are those of the decided entry."""
    vote_only_for_comparing: bool = True
    """R8: a node that would not compare the copies gets no vote."""
    doubt_needs_all: bool = True
    """R9: beside a node whose state was lost or outdated, the holder needs every copy."""
    stale_copy_does_not_count: bool = True
    """R3: while the copies are marked, the holder needs the last master's."""
    marks_outlast_files: bool = True
    """R10: a new file leaves the marks as they are."""
    change_marks_copies: bool = True
    """R10: a change of N or k marks the copies."""
    synchronous_before_unmarked: bool = True
    """R11: the mark stays until commits wait for the copy, and it has all that did not."""
    entry_before_serving: bool = True
    """R12: a holder has an entry of its own term decided before it serves."""
    stays_for_stale_copy: bool = True
    """R6: a master that fails node_check hands over only to a node that can be confirmed."""
    waits_whatever_the_file: bool = True
    """P1c: no change of the nodelist ends the wait for a former holder."""
    closed_port_suspends: bool = True
    """D5: a node is taken out of service before its storage port is closed."""


NO_MUTATION = MutationFlags()
