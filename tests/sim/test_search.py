"""The bounded searches are complete to their depth, and find a violation only where a rule is broken."""

from __future__ import annotations

import pytest

from coroctl.decision.lease_types import LeaseState
from coroctl.decision.mutation_flags import NO_MUTATION
from tests.safety import must_hold
from tests.schedules import data_moves, rounds
from tests.schedules.event_orders import search, settled
from tests.schedules.mutations import without

QUICK = rounds.CUTS._replace(rounds=4)
PARTS = 5


def test_it_begins_with_a_holder_that_all_have_voted_for() -> None:
    place = settled(NO_MUTATION)
    assert place.sites[0].state.claim.lease_state is LeaseState.HOLDER
    assert len({site.record.vote for site in place.sites}) == 1


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("places", "depth"), [(2000, 3), pytest.param(8000, 4, marks=pytest.mark.long(piece="searches"))]
)
def test_a_small_search_finds_nothing(places: int, depth: int) -> None:
    found = search(places)
    assert (found.complete, found.broken) == (True, "")
    assert found.depth >= depth


@pytest.mark.long(piece="searches")
@pytest.mark.timeout(1800)
def test_no_order_of_events_breaks_a_promise() -> None:
    found = search(150_000)
    must_hold(not found.broken, found)
    assert found.depth >= 4


def test_a_broken_rule_is_found() -> None:
    found = search(30_000, mutation_flags=without("majority"))
    assert found.broken.startswith("P1"), found


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("count", "places"), [(3, 100), pytest.param(4, 500, marks=pytest.mark.long(piece="searches"))]
)
def test_a_few_rounds_break_nothing(count: int, places: int) -> None:
    found = rounds.search(rounds.CUTS._replace(rounds=count))
    assert (found.complete, found.broken) == (True, "")
    assert found.places > places


@pytest.mark.long(piece="searches")
@pytest.mark.parametrize("rule", ["promise_outlasts_lease", "candidate_keeps_own_promise", "majority"])
def test_rounds_find_what_no_order_of_few_events_shows(rule: str) -> None:
    """In `make soak`, test_mutations runs the same searches."""
    found = rounds.search(QUICK, without(rule))
    assert found.broken.startswith("P1"), found


def test_the_parts_of_a_plan_play_its_last_round_once() -> None:
    plan = rounds.CUTS._replace(rounds=2)
    before = rounds.search(plan._replace(rounds=1)).places
    parts = [rounds.search(plan._replace(part=(part, PARTS))).places - before for part in range(PARTS)]
    assert sum(parts) == rounds.search(plan).places - before > max(parts)


@pytest.mark.long(piece="searches")
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize("plan", rounds.PLANS, ids=lambda plan: plan.name)
def test_whole_plans_break_nothing(plan: rounds.Plan, part: int) -> None:
    found = rounds.search(plan._replace(part=(part, PARTS)))
    assert (found.complete, found.broken) == (True, "")


@pytest.mark.long(piece="searches")
@pytest.mark.parametrize("plan", data_moves.PLANS, ids=lambda plan: plan.name)
def test_no_sequence_of_moves_loses_data(plan) -> None:
    found = data_moves.search(plan)
    must_hold(not found.broken, found)
    assert found.complete


@pytest.mark.long(piece="searches")
@pytest.mark.parametrize(
    ("plan", "rule"),
    [
        (0, "copies_by_decided_file"),
        (0, "marks_outlast_files"),
        (0, "stale_copy_does_not_count"),
        (2, "last_master_vouches"),
        (6, "term_is_opened_once"),
        (4, "change_marks_copies"),
        (5, "waits_whatever_the_file"),
    ],
)
def test_moves_lose_data_without_a_rule(plan, rule) -> None:
    found = data_moves.search(data_moves.PLANS[plan], without(rule))
    assert found.broken.startswith(("P9", "P1c")), found


@pytest.mark.long(piece="searches")
@pytest.mark.parametrize("rule", ["promise_outlasts_lease", "candidate_keeps_own_promise"])
def test_one_way_cuts_find_it_too(rule: str) -> None:
    found = rounds.search(rounds.ONE_WAY, without(rule))
    assert found.broken.startswith("P1"), found
