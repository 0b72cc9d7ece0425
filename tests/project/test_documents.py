"""The documents state every rule that the code cites, and whatever they name exists."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
RULE_PAGES = [ROOT / "docs/lease.md", ROOT / "docs/vm-rules.md"]
RULE = r"[LPMICD][0-9]{1,2}b?"
SCENARIO = re.compile(r"`([a-z0-9]+(?:-[a-z0-9*]+)+)`")


def test_no_rule_is_cited_that_is_not_stated() -> None:
    stated = [rule for page in RULE_PAGES for rule in re.findall(rf"\*\*({RULE})\b", page.read_text())]
    assert len(stated) > 30
    for folder in ("decision", "sim", "daemon", "lab"):
        for path in (ROOT / "coroctl" / folder).rglob("*.py"):
            assert set(re.findall(rf"\b{RULE}\b", path.read_text())) <= set(stated), path


@pytest.mark.parametrize("page", RULE_PAGES, ids=lambda page: page.name)
def test_every_scenario_that_is_named_is_there(page: Path) -> None:
    named = set(SCENARIO.findall(page.read_text())) - {"confirm-dead"}
    assert len(named) > 5
    for name in named:
        assert any((ROOT / "tests" / "scenarios").glob(name)), name


def test_every_function_that_is_named_is_there() -> None:
    named = re.findall(r"`([a-z_/]+)\.([A-Za-z_]\w*)(?:\.\w+)?`", (ROOT / "docs" / "lease.md").read_text())
    places = [(where, name) for where, name in named if where != "coroctl" and name != "py"]
    assert len(places) > 25
    for where, name in places:
        files = [ROOT / folder / f"{where}.py" for folder in ("coroctl/decision", "coroctl", ".")]
        [text] = [file.read_text() for file in files if file.exists()]
        assert re.search(rf"^\s*(?:(?:async )?def|class) {name}\b|^{name}\b", text, re.MULTILINE), f"{where}.{name}"
