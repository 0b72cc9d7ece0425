"""``python -m tests.soak [PART ...] [-- PYTEST OPTIONS]``, which `make soak` runs."""

from __future__ import annotations

import argparse
import os
import signal
import sys

from coroctl.lab.lifecycle import end_on_signals
from tests.soak import ledger, parts
from tests.soak.soak import Rules, Soak

EXAMPLE = 'make soak PART=core,vms MINUTES=5 PYTEST_ARGS="-k migration"'


def parser() -> argparse.ArgumentParser:
    listed = "\n".join(f"  {part.name:<12} {part.about}" for part in parts.PARTS)
    made = argparse.ArgumentParser(
        prog="python -m tests.soak",
        description="Run the slow tests, except those that have passed at this commit.",
        epilog=f"parts:\n{listed}\n\nOptions after -- go to pytest. With make:\n  {EXAMPLE}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    made.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    made.add_argument("--minutes", type=float, default=10, help="for how long the part core draws random schedules")
    made.add_argument("--ci", type=float, metavar="BEGAN", help="follow the rules of a CI run that began at that time")
    return made


def main(words: list[str]) -> int:
    ours = words[: words.index("--")] if "--" in words else words
    args = parser().parse_args(ours)
    by_name = {part.name: part for part in parts.PARTS}
    names = [name for word in args.parts for name in word.split(",")]
    if unknown := [name for name in names if name not in by_name]:
        parser().error(f"there is no part {unknown[0]!r}; the parts are {', '.join(by_name)}")
    wanted = tuple(by_name[name] for name in dict.fromkeys(names)) or parts.PARTS
    if args.ci is not None:
        wanted = parts.beginning_with(ledger.commit(parts.TOP), wanted)
    os.environ["COROCTL_SOAK_MINUTES"] = str(args.minutes)
    kept = ledger.Ledger(parts.TOP / ".soak" / ledger.state(parts.TOP))
    soak = Soak(parts.TOP, kept, Rules() if args.ci is None else Rules.of_ci(args.ci), words[len(ours) + 1 :])
    return 0 if soak.run(wanted) else 1


if __name__ == "__main__":
    end_on_signals()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # also under `make soak &`: pytest is stopped with it
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("\nInterrupted. The next run skips what has passed.", file=sys.stderr)
        sys.exit(130)
