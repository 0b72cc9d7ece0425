"""The tests of a file share a lab, which the file names as SET_UP."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lab.readiness.pair import Pair

if TYPE_CHECKING:
    from collections.abc import Iterator


@pytest.fixture(scope="module")
def shared_pair(request: pytest.FixtureRequest) -> Iterator[Pair]:
    with Pair(request.module.SET_UP) as pair:
        yield pair


@pytest.fixture
def pair(shared_pair: Pair) -> Pair:
    """Return a healthy lab: a new one if the last test failed to restore it, so that no fault spoils the next."""
    if not shared_pair.restored:
        shared_pair.create()
    shared_pair.restored = False
    return shared_pair
