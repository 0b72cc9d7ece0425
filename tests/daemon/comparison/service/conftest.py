import tempfile
from pathlib import Path

import pytest

from tests.daemon.comparison.service.hosts import Pair


@pytest.fixture
def pair(monkeypatch):
    """The directory has a short name, because a warning leaves out the commands that do not fit."""
    with tempfile.TemporaryDirectory(prefix="", dir="/tmp") as folder:
        yield Pair(Path(folder), monkeypatch)
