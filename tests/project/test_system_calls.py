"""The system calls work alike whether or not this Python has them."""

from __future__ import annotations

import os
import select
import subprocess

import pytest

from coroctl.system_calls import memfd_create, pidfd_open


@pytest.fixture(autouse=True, params=["as built", "without"])
def _python(request, monkeypatch) -> None:
    for name in ("memfd_create", "pidfd_open") if request.param == "without" else ():
        monkeypatch.delattr(os, name, raising=False)


def test_a_file_in_memory_keeps_its_content_and_is_not_inherited() -> None:
    with os.fdopen(memfd_create("test"), "r+b", buffering=0) as file:
        file.write(b"text")
        assert os.pread(file.fileno(), 10, 0) == b"text"
        assert not os.get_inheritable(file.fileno())


def test_the_descriptor_of_a_process_tells_of_its_end() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        handle = pidfd_open(child.pid)
        assert select.select([handle], [], [], 0)[0] == []
    assert select.select([handle], [], [], 0)[0] == [handle]
    os.close(handle)
    with pytest.raises(ProcessLookupError):
        pidfd_open(child.pid)
