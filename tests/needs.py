"""What a test needs of the machine. Where that is missing, the test is skipped with the reason."""

from __future__ import annotations

import functools
import os
import shutil
from pathlib import Path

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


def require(*needs: str) -> None:
    """Skip the running test unless each of these is installed: a program by its name, or a file by its path."""
    for need in needs:
        if not _is_installed(need):
            pytest.skip(f"{need} is not installed")


def _is_installed(need: str) -> bool:
    if need.startswith("/"):
        return Path(need).exists()
    return shutil.which(need, path=f"{os.environ['PATH']}:{_SYSTEM_PATH}") is not None
