"""Terms in timeline histories, and the choice between streaming, a rewind and a copy."""

from __future__ import annotations

import pytest

from coroctl.recipes.postgresql import configuration, timelines
from coroctl.recipes.postgresql.cluster import Cluster
from coroctl.recipes.postgresql.instance import PostgresError
from coroctl.recipes.postgresql.kept_wal import KeptWal
from coroctl.recipes.postgresql.timelines import (
    Lineage,
    Tip,
    Way,
    lineage,
    stamped,
    term_at,
    way_to_follow,
    without_stamps,
)


def promoted(parent: Lineage, term: int | None, at: int) -> Lineage:
    """Return the lineage after a promotion, with the history file that PostgreSQL writes. No term: by hand."""
    text = parent[-1].history if term is None else stamped(parent[-1].history, term)
    return lineage(len(parent) + 1, f"{text}\n{len(parent)}\t0/{at:X}\tno recovery target specified\n")


FIRST = lineage(1, "")
SECOND = promoted(FIRST, 4, 1000)
THIRD = promoted(SECOND, 7, 2000)


def test_a_history_has_the_term_and_the_history_of_each_ancestor():
    assert [one[:3] for one in THIRD] == [(1, 0, 0), (2, 1000, 4), (3, 2000, 7)]
    assert THIRD[:2] == SECOND


def test_a_promotion_that_opened_no_timeline_leaves_no_term():
    assert lineage(2, stamped(SECOND[-1].history, 5)) == SECOND


def test_a_term_counts_from_the_first_record_of_its_timeline():
    assert [term_at(THIRD, end) for end in (1000, 1001, 2000, 2001)] == [0, 4, 4, 7]


def test_data_that_was_promoted_by_hand_has_no_term_until_it_is_set_up_anew():
    by_hand = promoted(THIRD, None, 3000)
    with pytest.raises(PostgresError, match="promoted by hand"):
        _ = Tip(by_hand, 3100).term
    assert Tip(lineage(4, without_stamps(by_hand[-1].history)), 3100).term == 0


def test_a_damaged_history_is_an_error():
    with pytest.raises(PostgresError, match="timeline 2 is damaged"):
        lineage(2, "1\t0/\n")


@pytest.mark.parametrize(
    ("tip", "oldest_wal", "way"),
    [
        (Tip(THIRD, 2500), 0, Way.STREAM),
        (Tip(FIRST, 900), 0, Way.STREAM),
        (Tip(SECOND, 1999), 0, Way.STREAM),
        (Tip(SECOND, 2000), 0, Way.REWIND),
        (Tip(FIRST, 1500), 0, Way.REWIND),
        (Tip(SECOND, 1500), 1600, Way.COPY),
        (Tip(SECOND, 2500), 2100, Way.COPY),
        (Tip(promoted(SECOND, 6, 2000), 2000), 0, Way.COPY),
        (Tip(promoted(FIRST, 3, 1000), 1500), 0, Way.COPY),
    ],
)
def test_a_replica_streams_only_if_the_master_has_all_of_its_wal(tip, oldest_wal, way):
    assert way_to_follow(tip, THIRD, lambda lsn: lsn >= oldest_wal)[0] is way


@pytest.mark.parametrize(
    ("size", "lsn", "needed"),
    [
        (4096, 900, [(2, 0), (3, 0)]),
        (4096, 1000, [(3, 0)]),
        (1000, 900, [(1, 0), (2, 1), (3, 2)]),
        (800, 700, [(1, 0), (2, 1), (3, 2), (3, 3)]),
        (800, 2400, [(3, 3)]),
    ],
)
def test_a_master_must_have_each_file_that_its_walsender_would_open(size, lsn, needed):
    names = frozenset(f"{timeline:08X}{segment:016X}" for timeline, segment in needed)
    assert KeptWal(THIRD, 3000, size, names).reaches_back_to(lsn)
    assert not any(KeptWal(THIRD, 3000, size, names - {name}).reaches_back_to(lsn) for name in names)


@pytest.mark.parametrize(
    ("replicas", "sync", "names"),
    [((1, 2, 3), 1, "ANY 1 (coroctl_1, coroctl_3)"), ((1, 2, 3), 0, ""), ((2,), 1, "ANY 1 (coroctl_nobody)")],
)
def test_only_the_other_copies_count_as_synchronous_standbys(replicas, sync, names):
    assert configuration.standby_names(Cluster(2, replicas, sync)) == names


@pytest.mark.parametrize(("earlier", "kept"), [(2, 2), (40, 0)])
def test_a_restored_history_has_no_term_above_the_present_one(earlier, kept):
    recovered = timelines.lineage(3, timelines.stamped("", earlier) + "1\t0/100\tx\n2\t0/200\tx\n")
    assert [one.term for one in timelines.lineage(3, timelines.as_restored(recovered, 5))] == [0, kept, 5]


def test_wal_that_a_recovery_has_abandoned_is_not_needed():
    recovered = promoted(promoted(promoted(FIRST, None, 9000), None, 3000), 1, 4000)
    assert KeptWal(recovered, 5500, 1000, frozenset({f"{4:08X}{5:016X}"})).reaches_back_to(5100)


def history_of(*promotions):
    """Return the lineage after promotions, each with its term, its location and its master."""
    text = ""
    for parent, (term, begin, master) in enumerate(promotions, start=1):
        text = f"{stamped(text, term, master)}{parent}\t{timelines.format_lsn(begin)}\tx\n"
    return lineage(len(promotions) + 1, text)


@pytest.mark.parametrize(
    ("later", "lacking"),
    [
        ([(2, 200, 1)], None),
        ([(2, 200, 1), (3, 301, 2)], None),
        ([(2, 200, 1), (3, 300, 2)], (2, 300)),
        ([(2, 200, 2)], (2, 200)),
        ([(3, 250, 2)], (2, 200)),
        ([(3, 150, 2)], (1, 150)),
        ([], (2, 200)),
    ],
)
def test_the_first_position_that_a_master_lacks(later, lacking):
    tip = Tip(history_of((1, 100, 1), (2, 200, 1)), 300)
    assert timelines.first_lacking(tip, history_of((1, 100, 1), *later)) == lacking


@pytest.mark.parametrize(("successor", "way"), [(1, Way.COPY), (2, Way.REWIND)])
def test_wal_that_its_own_writer_has_lost_is_not_rewound(successor, way):
    tip, master = Tip(history_of((1, 100, 1)), 300), history_of((1, 100, 1), (2, 200, successor))
    assert way_to_follow(tip, master, lambda _: True)[0] is way
