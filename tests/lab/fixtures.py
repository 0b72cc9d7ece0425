"""pytest fixtures that create and remove real clusters (``pytest_plugins = ["tests.lab.fixtures"]``).

A lab belongs to the test run: if the run is killed, ``coroctl lab gc`` removes its labs.
"""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Protocol

import pytest

from coroctl.lab import lifecycle
from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import Wanted
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator


class MakeLab(Protocol):
    """Creates one more lab, which ends with the test."""

    def __call__(self, wanted: Wanted = Wanted()) -> Lab: ...


@pytest.fixture
def make_lab() -> Iterator[MakeLab]:
    """Return a function that creates labs, each with its own name and, unless wanted otherwise, a token of 1000 ms."""
    made: list[str] = []

    def make(wanted: Wanted = Wanted()) -> Lab:
        name = f"t{os.getpid()}-{len(made)}"
        made.append(name)
        named = replace(wanted, name=name, token_ms=wanted.token_ms or 1000)
        return Lab(lifecycle.up(named, owner=this_process()))

    yield make
    for name in reversed(made):
        lifecycle.down(name)


@pytest.fixture(scope="module")
def _shared_lab() -> Iterator[Lab]:
    name = f"t{os.getpid()}"
    yield Lab(lifecycle.up(Wanted(name=name, token_ms=1000), owner=this_process()))
    lifecycle.down(name)


@pytest.fixture
def three_nodes(_shared_lab: Lab) -> Lab:
    """Return a lab of three nodes with a token of 1000 ms. A file shares it; each test gets it repaired."""
    _shared_lab.make_whole()
    return _shared_lab


@pytest.hookimpl(wrapper=True)
def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> Generator[None]:
    """Remove the labs of parallel test processes: pytest-xdist kills those when it is interrupted."""
    yield
    parallel = session.config.getoption("numprocesses", None)
    if parallel and exitstatus == pytest.ExitCode.INTERRUPTED and os.geteuid() == 0 and lifecycle.plans():
        lifecycle.gc()
