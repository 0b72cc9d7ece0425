"""Several threads open the first connections of a process at the same moment, as ``coroctl drill`` does."""

import subprocess
import sys

import pytest

_PROGRAM = """
import os, threading
from pycorosync.{module} import {name} as Connection

def connect(together):
    together.wait()
    Connection.initialize().finalize()

Connection._library.function(Connection._prefix + "finalize")
for _ in range(100):
    if not os.fork():
        together = threading.Barrier(3)
        threads = [threading.Thread(target=connect, args=(together,)) for _ in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        os._exit(0)
    assert os.wait()[1] == 0
"""


@pytest.mark.parametrize("name", ["Cmap", "Votequorum"])
def test_threads_that_connect_together_all_succeed(name):
    program = _PROGRAM.format(module=name.lower(), name=name)
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (0, "")
