"""Names the slowest and the least steady tests, from the ledger."""

from __future__ import annotations

from collections import Counter, defaultdict

from tests.runner.ledger import BAD, Ledger, Outcome, file_of


def slowest(ledger: Ledger, count: int) -> list[str]:
    """Return for each tier its slowest files and tests, by the seconds of their last pass, fixtures included."""
    tiers: dict[str, Counter[str]] = defaultdict(Counter)
    for entry in ledger.last_passes().values():
        tiers[entry.tier][entry.test] = entry.seconds
    lines = []
    for tier, tests in tiers.items():
        files: Counter[str] = Counter()
        for test, seconds in tests.items():
            files[file_of(test)] += seconds
        for kind, names in (("files", files), ("tests", tests)):
            lines.append(f"The slowest {kind} of make {tier} ({len(names)} with {names.total() / 60:.1f} min in all)")
            lines += [f"{seconds:7.1f} s  {name}" for name, seconds in names.most_common(count)]
    return lines


def least_steady(ledger: Ledger, count: int) -> list[str]:
    """Return the tests that have not always passed: first by their share of chance failures, then by that of others."""
    tests: dict[str, Counter[Outcome]] = defaultdict(Counter)
    for entry in ledger.entries():
        tests[entry.test][entry.outcome] += 1

    def shares(test: str) -> list[float]:
        return [tests[test][outcome] / tests[test].total() for outcome in (Outcome.UNSTEADY, *BAD)]

    lines = []
    for test in sorted(filter(lambda test: any(shares(test)), tests), key=shares, reverse=True)[:count]:
        counts = ", ".join(f"{tests[test][outcome]} {outcome}" for outcome in Outcome if tests[test][outcome])
        lines.append(f"  {test}: {counts}")
    return ["The least steady tests", *lines] if lines else ["No test has failed."]
