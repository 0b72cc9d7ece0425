from __future__ import annotations

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.postgresql import nodes as harness

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.postgresql.nodes import Node


@pytest.fixture
def fresh() -> Iterator[tuple[Node, ...]]:
    """Three nodes before the set-up. Their files are in memory, since the recipe insists on fsync."""
    if not harness.PROGRAMS.is_dir():
        pytest.skip("needs Debian's package postgresql on this host")
    with tempfile.TemporaryDirectory(prefix="coroctl-postgresql-", dir="/dev/shm") as folder:
        Path(folder).chmod(0o755)
        with harness.three(Path(folder)) as nodes:
            yield nodes


@pytest.fixture
def nodes(fresh: tuple[Node, ...]) -> tuple[Node, ...]:
    return harness.start_all(fresh)


@pytest.fixture
def pair(fresh: tuple[Node, ...]) -> tuple[Node, ...]:
    return harness.start_all(fresh[:2])
