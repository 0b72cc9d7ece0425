"""What the runner keeps in .test-runs/: the seconds and outcomes of each test, and the reports of its failures."""

from __future__ import annotations

import re
import sqlite3
import time
import zlib
from contextlib import closing, contextmanager
from enum import StrEnum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

FOLDER = ".test-runs"
_KEPT_RUNS = 30
"""This many outcomes of a test are kept."""
_TABLE = """
CREATE TABLE IF NOT EXISTS runs (
    began REAL, tier TEXT, test TEXT, inputs TEXT, outcome TEXT, seconds REAL, UNIQUE (test, began)
)
"""
_FORGET = f"""
DELETE FROM runs WHERE rowid IN (
    SELECT rowid FROM (SELECT rowid, row_number() OVER (PARTITION BY test ORDER BY rowid DESC) AS age FROM runs)
    WHERE age > {_KEPT_RUNS}
)
"""  # noqa: S608


class Outcome(StrEnum):
    PASSED = "passed"
    SKIPPED = "skipped"
    UNSTEADY = "unsteady"
    """The test has failed, and then passed when it was repeated alone."""
    FAILED = "failed"
    VIOLATED = "violated"
    """The test has seen an overlap or a lost write."""


GOOD = (Outcome.PASSED, Outcome.UNSTEADY)
BAD = (Outcome.VIOLATED, Outcome.FAILED)


class Entry(NamedTuple):
    """One run of one test, together with its repetition."""

    began: float
    """When the tier's run began."""
    tier: str
    test: str
    inputs: str
    outcome: Outcome
    seconds: float


def file_of(test: str) -> str:
    return test.partition("::")[0]


def _name(test: str) -> str:
    """Return a file name for a test. The checksum tells apart parameters that differ only in punctuation."""
    words = re.sub(r"[^A-Za-z0-9_.]+", "-", test.removeprefix("tests/"))[-180:].strip("-")
    return f"{words}-{zlib.crc32(test.encode()):08x}"


class Ledger:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._file = folder / "outcomes.db"

    def entries(self) -> list[Entry]:
        """Return the entries, the oldest first. This needs no right to write."""
        if not self._file.exists() or not self._file.stat().st_size:
            return []
        with closing(sqlite3.connect(self._file, timeout=60)) as database:
            rows = database.execute("SELECT * FROM runs ORDER BY rowid").fetchall()
        return [Entry(*fields, Outcome(outcome), seconds) for *fields, outcome, seconds in rows]

    def standing(self, inputs: dict[str, str]) -> dict[str, Outcome]:
        """Return the last outcome of each test whose file had these inputs then."""
        return {
            entry.test: entry.outcome for entry in self.entries() if entry.inputs == inputs.get(file_of(entry.test))
        }

    def violations(self) -> dict[str, Path]:
        """Return the tests whose violation stands, with its report. It stands until somebody removes that file."""
        reports = sorted(self.folder.glob("violations/*/*.txt"))
        return {report.read_text(errors="replace").partition("\n")[0]: report for report in reports}

    def last_passes(self) -> dict[str, Entry]:
        return {entry.test: entry for entry in self.entries() if entry.outcome in GOOD}

    def note(self, entries: list[Entry]) -> None:
        """An entry replaces what has been noted of its test in the same run."""
        with self._writing() as database:
            database.executemany("INSERT OR REPLACE INTO runs VALUES (?, ?, ?, ?, ?, ?)", entries)

    def forget_old(self) -> None:
        with self._writing() as database:
            database.execute(_FORGET)

    def keep_report(self, entry: Entry, report: str, *, attempt: int) -> None:
        """Write the report of a failed attempt into the folder of its run."""
        kind = "violations" if entry.outcome is Outcome.VIOLATED else "failures"
        folder = self.folder / kind / time.strftime("%Y-%m-%d-%H%M%S", time.localtime(entry.began))
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{_name(entry.test)}.{attempt}.txt").write_text(f"{entry.test}\n{report}\n", errors="replace")

    def last_report(self, test: str) -> Path | None:
        return self.violations().get(test) or max(self.folder.glob(f"failures/*/{_name(test)}.*"), default=None)

    @contextmanager
    def _writing(self) -> Iterator[sqlite3.Connection]:
        self.folder.mkdir(exist_ok=True)
        with closing(sqlite3.connect(self._file, timeout=60)) as database:
            database.execute(_TABLE)
            with database:
                yield database
