"""What a test needs of the machine. Where that is missing, the test is skipped with the reason."""

from __future__ import annotations

import functools
import os
import shutil

import pytest

from coroctl.lab.host.requirements import UnfitHost, check_host

_SYSTEM_PATH = "/usr/sbin:/sbin"
"""An ordinary user's PATH lacks these on Debian."""


@functools.cache
def why_no_lab() -> str:
    """Return why no lab can run here; "" if one can."""
    try:
        check_host()
    except UnfitHost as error:
        return str(error)
    return ""


def require_privileges() -> None:
    """Skip the running test unless it may mount, and create namespaces and control groups, as a lab does."""
    if reason := why_no_lab():
        pytest.skip(reason)


def require_programs(*programs: str) -> None:
    """Skip the running test unless each of these programs is installed."""
    for program in programs:
        if shutil.which(program, path=f"{os.environ['PATH']}:{_SYSTEM_PATH}") is None:
            pytest.skip(f"{program} is not installed")
