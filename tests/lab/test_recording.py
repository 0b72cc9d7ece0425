"""tests/compat/store.sh records this checkout, and the tests of former releases accept that recording."""

import gzip
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.compat import LAST_RELEASE, RECORDINGS

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="packages"), pytest.mark.timeout(1800)]

TOP = Path(__file__).parents[2]


def contents(folder):
    """Return the names of a recording's files, and the kinds of facts in each."""
    names = {str(file.relative_to(folder)) for file in folder.rglob("*")}
    return names | {
        (name, line.split()[0])
        for name in names
        if name.endswith(".facts.gz")
        for line in gzip.decompress((folder / name).read_bytes()).decode().splitlines()
    }


def test_a_new_recording_has_all_that_the_last_one_has_and_opens_whole(tmp_path):
    folder = tmp_path / "recording"
    subprocess.run(["tests/compat/store.sh", folder], cwd=TOP, check=True)
    assert contents(RECORDINGS / LAST_RELEASE) - contents(folder) == {"surface.json.gz", "version"}
    environment = {**os.environ, "RECORDING": str(folder)}
    environment.pop("PYTEST_ADDOPTS", None)
    subprocess.run(
        [sys.executable, "-m", "pytest", "tests/compat/test_stored.py"], cwd=TOP, env=environment, check=True
    )
    again = subprocess.run(["tests/compat/store.sh", folder], cwd=TOP, capture_output=True, text=True, check=False)
    assert (again.returncode, "never made again" in again.stderr) == (1, True)
