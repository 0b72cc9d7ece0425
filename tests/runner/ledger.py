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
"""So many outcomes of a test are kept. Older ones go, except for safety violations."""
_TABLE = """
CREATE TABLE IF NOT EXISTS runs (
    began REAL, tier TEXT, test TEXT, inputs TEXT, outcome TEXT, seconds REAL, UNIQUE (test, began)
)
"""
_FORGET = f"""
DELETE FROM runs WHERE outcome != 'violated' AND rowid IN (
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
        """Return the last outcome of each test whose file had these inputs then. Nothing replaces a violation."""
        outcomes: dict[str, Outcome] = {}
        for entry in self.entries():
            if entry.inputs == inputs.get(file_of(entry.test)) and outcomes.get(entry.test) is not Outcome.VIOLATED:
                outcomes[entry.test] = entry.outcome
        return outcomes

    def last_passes(self) -> dict[str, Entry]:
        return {entry.test: entry for entry in self.entries() if entry.outcome in GOOD}

    def note(self, entries: list[Entry]) -> None:
        """An entry replaces what has been noted of its test in the same run."""
        with self._writing() as database:
            database.executemany("INSERT OR REPLACE INTO runs VALUES (?, ?, ?, ?, ?, ?)", entries)

    def forget_old(self) -> None:
        with self._writing() as database:
            database.execute(_FORGET)

    def keep_report(self, began: float, test: str, report: str, *, repeated: bool = False) -> Path:
        """Write the report of an attempt into the folder of its run, and return the file."""
        folder = self.folder / "failures" / time.strftime("%Y-%m-%d-%H%M%S", time.localtime(began))
        name = re.sub(r"[^A-Za-z0-9_.]+", "-", test.removeprefix("tests/"))[-180:].strip("-")
        file = folder / f"{name}-{zlib.crc32(test.encode()):08x}{'.repeated' if repeated else ''}.txt"
        folder.mkdir(parents=True, exist_ok=True)
        file.write_text(f"{test}\n{report}\n", errors="replace")
        return file

    @contextmanager
    def _writing(self) -> Iterator[sqlite3.Connection]:
        self.folder.mkdir(exist_ok=True)
        with closing(sqlite3.connect(self._file, timeout=60)) as database:
            database.execute(_TABLE)
            with database:
                yield database
