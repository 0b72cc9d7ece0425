"""When a machine ran, from what it wrote: P2 in the checker. A real violation is seeded in test_machines.py."""

from __future__ import annotations

import pytest

from tests.checker import histories
from tests.checker.intervals import Interval
from tests.checker.records import Records, Wrote
from tests.checker.writes import counted


def wrote(vm: str, node: str, *moments_ms: int) -> list[Wrote]:
    """Seen 10 ms after the look before."""
    return [Wrote(moment * 1000, moment * 1000 - 10_000, node, vm, count) for count, moment in enumerate(moments_ms, 1)]


def test_a_run_is_what_is_certain() -> None:
    ran = histories.vms(Records(wrote("vm1", "node1", 50, 100, 150, 1000, 1050)))
    assert ran == {"vm1": {"node1": (Interval(50_000, 140_000), Interval(1_000_000, 1_040_000))}}


def test_a_move_within_one_look_is_no_overlap() -> None:
    ran = histories.vms(Records([*wrote("vm1", "node1", 50, 100), *wrote("vm1", "node2", 100, 150)]))["vm1"]
    assert ran["node1"][0].end_us <= ran["node2"][0].start_us


@pytest.mark.parametrize(
    ("written", "count"),
    [
        (b"", 0),
        (b"00000014\n00000015\n000", 0x15),
        (b"00000014\n00000000000001\n", 1),
        (b"\n", 0),
        (b"15\n00000016\n0", 0x16),
    ],
    ids=["nothing", "in a line", "restarted after a kill", "arrived at the end of a line", "arrived in a line"],
)
def test_the_last_count_is_found_among_torn_lines(tmp_path, written, count) -> None:
    file = tmp_path / "vm1"
    file.write_bytes(written)
    assert counted(file) == count
