"""What is shown of a fence agent's output."""

from __future__ import annotations

from coroctl.daemon.fencing.fence_conf import _words, parse_fences
from coroctl.daemon.programs.outside_program import Said
from coroctl.model import NodeId

CRASH = """\
Traceback (most recent call last):
  File "/usr/sbin/fence_brocade", line 72, in <module>
    main()
    ^^^^^^
pexpect.exceptions.ExceptionPexpect: The command was not found: /usr/bin/telnet.
"""


def test_of_a_traceback_only_the_exception_is_shown() -> None:
    (device,) = parse_fences(b"[1]\nagent = fence_brocade\n", "fence.conf", {NodeId(1): ""}).devices.values()
    assert _words("status", Said(1, CRASH), device) == f"status ended with 1: {CRASH.splitlines()[-1]}"
