"""spin checks docs/internals/model.pml: its properties hold, and each of its rules is needed for one of them."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest

MODEL = Path(__file__).parents[2] / "docs/internals/model.pml"
FIVE_VOTERS = "NODES=5 DATABASE=0 LOSSES=2"
FAILOVER = {"lease_moves", "two_services", "inherited_entry", "stale_holder"}
DOUBT = {"trust_regained", "misled_holder", "all_in_doubt", "doubt_ends"}

pytestmark = pytest.mark.thorough
long = [pytest.mark.long(piece="searches"), pytest.mark.timeout(900)]


def search(folder: Path, settings: str, *, depth: int = 10_000, megabytes: int = 2000, optimise: bool = False) -> str:
    """Build the verifier for the model with these settings, run it, and return its report."""
    for program in ("spin", "gcc"):
        assert shutil.which(program), f"{program} is not installed; run scripts/debian-packages test"
    shutil.copy(MODEL, folder)
    for command in (
        ["spin", *(f"-D{setting}" for setting in settings.split()), "-a", MODEL.name],
        ["gcc", "-w", f"-O{optimise:d}", "-DSAFETY", "-DNOREDUCE", f"-DMEMLIM={megabytes}", "-o", "pan", "pan.c"],
        ["./pan", "-E", "-n", "-w22", f"-m{depth}"],
    ):
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def holds(report: str) -> bool:
    """Return True if the search has seen every state and no error. One that was cut off reports no errors, either."""
    is_cut_off = re.search("Search not completed|depth too small|MEMLIM|out of memory", report)
    return "Full statespace search" in report and "errors: 0\n" in report and not is_cut_off


@pytest.mark.parametrize(
    ("bounds", "goals"),
    [
        ("CHANGES=4", FAILOVER | {"mark_removed"}),
        ("TERMS=3 CHANGES=1", FAILOVER),
        ("STALE LOSSES=3", DOUBT),
        (FIVE_VOTERS, {"lease_moves", "trust_regained"}),
        pytest.param("TERMS=3 CHANGES=3", FAILOVER | {"mark_removed"}, marks=long),
        pytest.param("CHANGES=1 LOSSES=3", FAILOVER | DOUBT, marks=long),
        pytest.param("STALE TERMS=3 LOSSES=3", DOUBT, marks=long),
    ],
)
def test_the_properties_hold(tmp_path: Path, bounds: str, goals: set[str]) -> None:
    report = search(tmp_path, f"GOALS {bounds}", optimise=True)
    assert holds(report), report
    assert goals <= set(re.findall(r"(?m)^reached (\w+)$", report))


# Each of these bounds lies within one for which the properties hold with all rules.
@pytest.mark.parametrize(
    ("rule", "bounds", "violated"),
    [
        ("PROMISE", "DATABASE=0", "one_holder"),
        ("L9_TRUSTED", FIVE_VOTERS, "terms_increase"),
        ("L9_WAIT", FIVE_VOTERS, "terms_increase"),
        ("WHOLE_ENTRY", "CHANGES=0", "one_ballot_one_entry"),
        ("C4", "CHANGES=1", "no_commit_lost"),
        ("R2", "CHANGES=1", "no_commit_lost"),
        ("R9", "STALE LOSSES=3", "no_commit_lost"),
        ("R9_HEARD", "STALE LOSSES=2", "no_commit_lost"),
        ("R9_RESTART", "STALE LOSSES=2", "no_commit_lost"),
        ("R10", "CHANGES=1", "no_commit_lost"),
        ("R11", "CHANGES=2", "no_commit_lost"),
        ("R12", "TERMS=3 CHANGES=1", "no_commit_lost"),
        pytest.param("R7", "STALE TERMS=3 LOSSES=2", "no_commit_lost", marks=long),
        pytest.param("R9_MARK", "STALE TERMS=3 LOSSES=2", "no_commit_lost", marks=long),
    ],
)
def test_a_property_fails_without_a_rule(tmp_path: Path, rule: str, bounds: str, violated: str) -> None:
    report = search(tmp_path, f"WITHOUT={rule} {bounds}")
    assert re.findall(r"assertion violated (\w+)", report) == [violated], report


@pytest.mark.parametrize(("depth", "megabytes"), [(80, 2000), (10_000, 36)])
def test_a_search_that_is_cut_off_does_not_pass(tmp_path: Path, depth: int, megabytes: int) -> None:
    report = search(tmp_path, "CHANGES=4", depth=depth, megabytes=megabytes)
    assert "errors: 0\n" in report
    assert not holds(report)
