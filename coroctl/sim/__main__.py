"""``python -m coroctl.sim soak|replay|mutate|search|takeover|stability|play``.

The faults and their schedules are in tests/. The wheel has a copy of them in `coroctl.sim.bundled` (hatch_build.py).
"""

from __future__ import annotations

from importlib import import_module
from importlib.util import find_spec

from coroctl.terminal import escape_unencodable


def main() -> int:
    """Run the command line's subcommand, and return its exit code."""
    escape_unencodable()
    home = "coroctl.sim.bundled" if find_spec("coroctl.sim.bundled") else "tests"
    try:
        command = import_module(f"{home}.schedules.command")
    except ModuleNotFoundError as error:
        if error.name not in {"tests", "tests.schedules"}:
            raise
        raise SystemExit("coroctl.sim: built without tests/schedules; run it in a checkout of coroctl") from None
    try:
        code: int = command.main()
    except FileNotFoundError as error:
        where = "the scenarios are in tests/scenarios of a checkout (mutate --scenarios DIR)"
        raise SystemExit(f"coroctl.sim: {error.filename} does not exist; {where}") from None
    return code


if __name__ == "__main__":
    raise SystemExit(main())
