"""Who runs a test: root alone, or, for a part of it, another user in a process of its own."""

from __future__ import annotations

import os
import traceback
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

NOBODY = 65534
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can own root's files or become another user")
"""For what root can do in any container. Mounts, namespaces and control groups need the marker ``privileged``."""


def start_as(uid: int, groups: Sequence[int], run: Callable[[], int]) -> int:
    """The id of a process that ends with what ``run`` returns, or with 255: never does it go on as the test run."""
    child = os.fork()
    if child == 0:
        code = 255
        try:
            os.setgroups(groups)
            os.setgid(uid)
            os.setuid(uid)
            code = run()
        except BaseException:  # noqa: BLE001 - it is shown, and the code tells the parent
            traceback.print_exc()
        finally:
            os._exit(code)
    return child


def code_of(child: int) -> int:
    """With which exit code it ended."""
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
