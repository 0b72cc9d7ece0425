"""With lines taken away, the answer may become vaguer, but neither untrue nor silent. See tests/bench/why/README.md."""

from __future__ import annotations

import pytest

from tests.bench.why.trial import MISSED, RIGHT, SET_UPS, judge
from tests.incidents.taking_away import check, derive, truth
from tests.incidents.taking_away.corpus import FAULTS, LABS, between

NOT_LOGGED = "the resource's node is put into standby"
"""Pacemaker 2.1.5 does not write a permanent standby to the journal."""


@pytest.mark.thorough
@pytest.mark.parametrize("seed", check.SEEDS)
@pytest.mark.parametrize("name", FAULTS)
def test_the_answer_only_becomes_vaguer(name, seed, tmp_path):
    found = [f"{one}\n    {check.rerun(one.folder)}" for one in check.violations(FAULTS[name], seed, tmp_path)]
    if found:
        pytest.fail("\n".join([FAULTS[name].done, *found]), pytrace=False)


@pytest.mark.thorough
@pytest.mark.parametrize("name", FAULTS)
def test_the_whole_journals_give_the_true_cause(name, tmp_path):
    fault = FAULTS[name]
    check.write(between(fault.lab, 0, fault.until), tmp_path)
    found = [one for one in check.why(tmp_path) if one["begin"] >= fault.since]
    told = [(one["cause"]["code"], one["cause"]["certainty"], one["nodes"]) for one in found]
    accepted = (RIGHT, MISSED) if fault.done == NOT_LOGGED else (RIGHT,)
    assert judge(fault, fault.nodes, [], found) in accepted, f"{fault.done}: {told}\n{check.rerun(tmp_path)}"


def test_every_fault_of_the_bench_is_recorded():
    for set_up in SET_UPS:
        assert [one.done for one in LABS[set_up.wanted.name][1:]] == [one.done for one in set_up.faults]


def test_the_journals_show_every_kind_of_outcome():
    logs = ((one, between(one.lab, one.since, one.until)) for one in FAULTS.values())
    assert {outcome.kind for one in logs for outcome in truth.outcomes(*one)} == set(truth.OUTCOMES)


def test_every_way_changes_the_logs_of_a_reboot():
    fault = next(one for one in FAULTS.values() if one.causes == "reboot")
    found = {one.how for seed in range(2) for one in derive.samples(fault, seed)}
    assert found >= {way.__name__ for stage in derive.STAGES for way in stage}


@pytest.mark.parametrize(
    ("cause", "code", "node", "true"),
    [
        ("reboot", "left-in-order", "node 1", True),
        ("reboot", "reboot", "node2", False),
        ("reboot", "down/crashed", "node1", False),
        ("down/crashed", "network/link", "node1", False),
        ("down/crashed", "start", "node2", False),
    ],
)
def test_a_vaguer_cause_is_true_but_not_a_symptom_or_another_node(cause, code, node, true):
    fault = next(one for one in LABS["trimmed-corolistener"] if one.causes == cause)
    assert truth.is_true(code, [node], fault) is true
