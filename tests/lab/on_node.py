"""Runs tests of ``tests/on_node/`` on a lab node: corosync and libvirtd answer only on the machine that they run on."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

from tests import violation_exit
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.lab.lab import Lab

TOP = Path(__file__).parents[2]
_ENVIRONMENT = (
    "COROCTL_ON_NODE=1",
    f"PYTHONPATH={TOP}:{TOP}/bindings",
    "PYTHONDONTWRITEBYTECODE=1",
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1",  # to find and import all plugins takes longer than many a test
)
_PLUGINS = ("-p", "pytest_timeout", "-p", violation_exit.__name__, "-p", "no:cacheprovider")
_PYTEST = ("-m", "pytest", *_PLUGINS, f"--rootdir={TOP}")


def run_on_node(lab: Lab, path: Path, timeout_s: float, *environment: str) -> None:
    """Fails with what pytest printed there."""
    pytest = (sys.executable, *_PYTEST, "-c", f"{TOP}/pyproject.toml", str(path))
    answer = lab.ask("node1", "env", *_ENVIRONMENT, *environment, *pytest, timeout_s=timeout_s)
    print(answer.stdout)
    must_hold(answer.returncode != violation_exit.VIOLATED, answer.stdout + answer.stderr)
    assert answer.returncode == 0, answer.stdout + answer.stderr
