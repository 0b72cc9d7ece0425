"""What is here runs on a node of a cluster (COROCTL_ON_NODE=1) and is not collected anywhere else."""

from __future__ import annotations

import os

import pytest

ON_NODE = os.environ.get("COROCTL_ON_NODE") == "1"

collect_ignore_glob = [] if ON_NODE else ["*"]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup():
    """A file that is named on the command line is collected anyway, and these tests change /etc and /run."""
    if not ON_NODE:
        pytest.exit("tests/on_node changes the machine, and runs only on a node of a lab", returncode=4)
