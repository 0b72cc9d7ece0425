"""``python -m tests.runner test|soak|long|statistics [-- PYTEST OPTIONS]``, which the Makefile calls."""

from __future__ import annotations

import argparse
import math
import os
import signal
import sys

from coroctl.lab.lifecycle import end_on_signals
from tests.runner import statistics, tiers
from tests.runner.ledger import FOLDER, Ledger
from tests.runner.session import Deadlines, Session


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(prog="python -m tests.runner", epilog="Options after -- go to pytest.")
    made.set_defaults(ci=None, again=False)
    verbs = made.add_subparsers(dest="verb", required=True)
    verbs.add_parser("test", help="the tests for every commit")
    soak = verbs.add_parser("soak", help="new random schedules, and each property that needs a real cluster")
    soak.add_argument("--minutes", type=minutes, default=5, help="for how long random schedules are drawn")
    soak.add_argument("--ci", type=float, metavar="BEGAN", help="stop in time for a CI run that began at that moment")
    listed = "\n".join(f"  {piece.name:<12} {piece.about}" for piece in tiers.PIECES)
    long = verbs.add_parser(
        "long",
        help="the tests that run before a release",
        epilog=f"pieces:\n{listed}\n\nWith make:\n  make long PIECE=searches,seeds",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    long.add_argument("pieces", nargs="*", type=pieces, metavar="PIECE", help="default: all")
    for verb in (soak, long):
        verb.add_argument("--again", action="store_true", help="also run the tests that have passed")
    named = verbs.add_parser("statistics", help="name the slowest and the least steady tests")
    named.add_argument("--count", type=int, default=10, help="the length of each list")
    return made


def minutes(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def pieces(text: str) -> list[tiers.Lane]:
    by_name = {piece.name: piece for piece in tiers.PIECES}
    if unknown := [name for name in text.split(",") if name not in by_name]:
        raise argparse.ArgumentTypeError(f"there is no piece {unknown[0]!r}; the pieces are {', '.join(by_name)}")
    return [by_name[name] for name in text.split(",")]


def tier_of(args: argparse.Namespace) -> tiers.Tier:
    if args.verb == "long":
        return tiers.long(tuple(dict.fromkeys(piece for typed in args.pieces for piece in typed)) or tiers.PIECES)
    return tiers.SOAK if args.verb == "soak" else tiers.TEST


def main(words: list[str]) -> int:
    ours = words[: words.index("--")] if "--" in words else words
    args, options = parser().parse_args(ours), words[len(ours) + 1 :]
    if any(option.startswith("-m") for option in options):
        parser().error("-m would replace the markers that select the tier; narrow it with -k, or with a path")
    if args.verb == "statistics":
        ledger = Ledger(tiers.TOP / FOLDER)
        lines = [*statistics.slowest(ledger, args.count), *statistics.least_steady(ledger, args.count)]
        print("\n".join(lines) if ledger.entries() else "No test has run in this checkout yet.")
        return 0
    if args.verb == "soak":
        os.environ["COROCTL_SOAK_MINUTES"] = str(args.minutes)
    tier = tier_of(args)
    session = Session(tiers.TOP, tier._replace(resumes=False) if args.again else tier, options)
    if {"--collect-only", "--co"} & set(options):
        return 0 if session.collect() else 1
    return 0 if session.run(Deadlines() if args.ci is None else Deadlines.of_ci(args.ci)) else 1


if __name__ == "__main__":
    end_on_signals()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # also under `make soak &`: pytest is stopped with it
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("\nInterrupted. `make soak` and `make long` resume where they were stopped.", file=sys.stderr)
        sys.exit(130)
