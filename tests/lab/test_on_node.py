"""Runs ``tests/on_node/`` on a lab node, a file at a time."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lab.on_node import TOP, run_on_node

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lab.lab import Lab

FILES = sorted(file for file in (TOP / "tests/on_node").rglob("test_*.py") if file.parent.name != "machines")

pytestmark = [pytest.mark.lab, pytest.mark.thorough]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("file", FILES, ids=lambda file: str(file.relative_to(TOP / "tests/on_node")))
def test_on_node(three_nodes: Lab, file: Path) -> None:
    run_on_node(three_nodes, file, 590, "PYTEST_ADDOPTS=-m 'not slow'")


@pytest.mark.long(piece="repetitions")
def test_many_generated_files(three_nodes: Lab) -> None:
    run_on_node(three_nodes, TOP / "tests/on_node/conf/test_conf_against_corosync.py", 1500, "SEEDS=200")


@pytest.mark.slow
def test_slow_ones_of_the_bindings(three_nodes: Lab) -> None:
    run_on_node(three_nodes, TOP / "tests/on_node/corosync", 290, "PYTEST_ADDOPTS=-m slow")


def test_there_are_such_files() -> None:
    assert {"conf", "corosync"} <= {file.parent.name for file in FILES}
