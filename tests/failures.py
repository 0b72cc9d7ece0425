"""What happens when a test fails: pytest says what it claims and how to repeat it alone, and its labs are removed.

What a fixture prints at its teardown (the events of a cluster's nodes) is shown there, too: pytest does that itself.
"""

from __future__ import annotations

import inspect
import os
import shlex
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Generator

_FAILED = pytest.StashKey[bool]()
_AS_ROOT = os.geteuid() == 0
_BY_SUDO = "SUDO_USER" in os.environ


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add both to the report of a failure."""
    report = yield
    if report.failed:
        item.stash[_FAILED] = True
        report.sections[:0] = [("This test claims", claim(item)), ("Repeat it alone", command(item))]
    return report


@pytest.hookimpl(wrapper=True, trylast=True)  # within pytest's capture of the output
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    """End the shared fixtures of a lab test that has failed: the next test gets a new lab, not what this one left."""
    try:
        yield
    except BaseException:
        item.stash[_FAILED] = True
        raise
    finally:
        if item.stash.get(_FAILED, False) and item.get_closest_marker("lab"):
            item.session._setupstate.teardown_exact(None)  # pytest has no public way to do this


def claim(item: pytest.Item) -> str:
    """Return the test's name as a sentence, and its docstring, which mostly goes on from there."""
    said = inspect.getdoc(getattr(item, "obj", None)) if isinstance(item, pytest.Function) else None
    name = getattr(item, "originalname", item.name).removeprefix("test_").replace("_", " ")
    return f"{name[:1].upper()}{name[1:]}. {said or ''}".rstrip()


def command(item: pytest.Item) -> str:
    """What runs this test and nothing else, in the project's folder."""
    needs_sudo = _BY_SUDO if _AS_ROOT else item.get_closest_marker("lab") is not None
    return f"{'sudo ' if needs_sudo else ''}.venv/bin/pytest {shlex.quote(item.nodeid)}"
