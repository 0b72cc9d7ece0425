"""The version is higher than that of every recorded release. Otherwise an installer keeps the release that is there."""

import re
import subprocess
from pathlib import Path

import pytest
from packaging.version import Version

from coroctl import __version__
from tests.compat import RECORDINGS, RELEASES, version_of

TOP = Path(__file__).parents[2]


@pytest.fixture(params=RELEASES)
def former(request):
    return version_of(request.param)


def packaged(version):
    """Return the version of the .deb and the .rpm, converted by the expression in scripts/package."""
    [expression] = re.findall(r"(?m)^version=.*\| sed -E '([^']*)'", (TOP / "scripts/package").read_text())
    return subprocess.check_output(["sed", "-E", expression], input=version, text=True)


def test_every_recording_is_a_known_release():
    assert {folder.name for folder in RECORDINGS.iterdir()} == set(RELEASES)


def test_for_pip(former):
    assert Version(__version__) > Version(former)


@pytest.mark.needs("dpkg")
def test_for_dpkg(former):
    command = ["dpkg", "--compare-versions", packaged(__version__), "gt", packaged(former)]
    assert subprocess.run(command, check=False).returncode == 0


@pytest.mark.thorough
@pytest.mark.needs("rpm")
def test_for_rpm(former):
    macro = f'%{{lua: print(rpm.vercmp("{packaged(__version__)}", "{packaged(former)}"))}}'
    assert subprocess.check_output(["rpm", "--eval", macro], text=True).strip() == "1"
