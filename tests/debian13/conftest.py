"""The packages are built once for all processes of a run."""

from __future__ import annotations

import fcntl
import shutil
from functools import partial
from typing import TYPE_CHECKING

import pytest

from tests.debian13 import root

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path


@pytest.fixture(scope="session")
def built(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Path:
    """A copy of this checkout with its packages in dist/."""
    base = tmp_path_factory.getbasetemp()
    shared = base.parent if hasattr(pytestconfig, "workerinput") else base
    copy, draft = shared / "debian13", shared / "debian13.draft"
    with (shared / "debian13.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not copy.exists():
            shutil.rmtree(draft, ignore_errors=True)
            root.build_packages(draft)
            draft.rename(copy)
    return copy


@pytest.fixture
def on_debian_13(built: Path, tmp_path: Path) -> Callable[..., None]:
    """Runs pytest there with the given arguments."""
    return partial(root.run_tests, built, tmp_path / "output")
