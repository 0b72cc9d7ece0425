"""The record of outcomes, and the lists that are made from it."""

from __future__ import annotations

from tests.runner import statistics
from tests.runner.ledger import Entry, Ledger, Outcome


def ledger_of(folder, **outcomes):
    """Each test has run once for each of its outcomes, and has taken a second for each letter of its name."""
    ledger = Ledger(folder)
    for name, words in outcomes.items():
        runs = enumerate(map(Outcome, words.split()))
        ledger.note([Entry(began, "soak", f"f.py::{name}", "same", outcome, len(name)) for began, outcome in runs])
    return ledger


def test_the_slowest_are_those_that_took_longest_to_pass(tmp_path):
    ledger = ledger_of(tmp_path, a="passed", long="passed passed", timed_out="failed", mid="unsteady")
    assert statistics.slowest(ledger, 2) == [
        "The slowest files of make soak (1 with 0.1 min in all)",
        "    8.0 s  f.py",
        "The slowest tests of make soak (3 with 0.1 min in all)",
        "    4.0 s  f.py::long",
        "    3.0 s  f.py::mid",
    ]


def test_the_least_steady_are_those_that_fail_by_chance_most_often(tmp_path):
    ledger = ledger_of(
        tmp_path, good="passed", broken="failed", rarely="unsteady passed passed", often="unsteady passed"
    )
    assert statistics.least_steady(ledger, 5)[1:] == [
        "  f.py::often: 1 passed, 1 unsteady",
        "  f.py::rarely: 2 passed, 1 unsteady",
        "  f.py::broken: 1 failed",
    ]


def test_old_outcomes_go_and_the_last_one_stands_for_the_same_inputs(tmp_path):
    ledger = ledger_of(tmp_path, mended="failed" + " passed" * 40, broken="passed failed")
    ledger.forget_old()
    assert len(ledger.entries()) == 30 + 2
    assert ledger.standing({"f.py": "same"}) == {"f.py::mended": Outcome.PASSED, "f.py::broken": Outcome.FAILED}
    assert ledger.standing({"f.py": "other"}) == {}
