"""The path at which a daemon of release 0.1 starts hooks and fence agents, until an upgrade has restarted it."""

from __future__ import annotations

import runpy
from pathlib import Path

if __name__ == "__main__":
    runpy.run_path(str(Path(__file__).parents[1] / "programs/run_program.py"), run_name="__main__")
