"""Find in a journal's entries the run of the service that has failed, and its own error. Pure.

A wrong quotation misleads more than a missing one. So only a unit's latest run counts, and of that only the end.

A fatal error or an exception is preferred. HTTP requests, warnings, stack frames and summaries are skipped. Without
such a line, or after SIGKILL, systemd's message is quoted. Nothing is quoted if the unit has started again, was stopped
on request, or exited with 0.
"""

from __future__ import annotations

import re
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

LAST_WORDS_S: Final = 5.0
"""What a service has logged earlier than this before its end, it has survived."""
LAG_S: Final = 1.0
"""journald may stamp a process's last output later than systemd's message about its exit."""
ATTEMPT_S: Final = 30.0
"""A member that starts this long after the failure of another belongs to a later attempt."""
MOST_TEXT: Final = 300
ERR: Final = 3
INFO: Final = 6
"""Priorities of syslog."""
_KILLED: Final = "status=9/KILL"

_ACCESS: Final = re.compile(
    r'HTTP/[\d.]+"? +(?:- )?\d{3}\b|\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) +"?/'
    r'|(?i:method)"?[=:] ?"?(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)\b'
)
_FRAME: Final = re.compile(
    r"\s+(?:at |File \"|from |\.\.\. \d+ |[\^~]+$)|\t|Traceback \(most recent|During handling of|The above exception"
    r"|goroutine \d+|[\w./*()-]+\(.*\)$|Node\.js v\d|note: run with|\W*$"
)
"""The parts of a stack trace, other than its exception."""
_ASIDE: Final = re.compile(
    r"\b(?:INFO|DEBUG|NOTICE|WARN(?:ING)?|HINT|DETAIL|STATEMENT|CONTEXT)\b|Warning: "
    r'|(?i:[\[:](?:info|debug|note|notice|warn|warning)\]|level"?[=:] ?"?(?:info|debug|warn)|^warning\b)'
    r"|FATAL: +(?:terminating connection|the database system is|.*authentication failed|role |no pg_hba)"
    r"|\b(?:0|no|without) (?:errors?|failed)\b"
)
"""Lines that call themselves less than an error, and PostgreSQL's errors that end only one session."""
_ERROR_LEVEL: Final = re.compile(r"(?<![.\w])(?:ERROR\b|error[:\]])")
"""A line's level, as opposed to a logger's name such as uvicorn.error."""
_LISTING_HEAD: Final = re.compile(r"Traceback \(most recent|[Uu]sage\b")
"""The indented lines after such a line are source code or options."""
_SUMMARY: Final = re.compile(
    r"test failed|still could not bind|contains errors|could not start server|could not create any|examine the log"
    r"|fatal errors found|errors?(?:\(s\))? found in|action '\w+' failed|may have more information|failed to boot"
    r"|pg_ctl start .* exited with status"  # Debian's pg_ctlcluster, which adds an unrelated errno
    r"|AH0001[45]:"  # Apache
    r"|some protocols failed"  # HAProxy
    r"|could not create the java|a fatal exception has"
    r"|unsupported storage engine|as a storage engine failed|mysql\.plugin table"  # MariaDB, like the next line
    r"|plugin initialization aborted|another server running|\] aborting$"
    r"|^(?:exiting|aborting|exit status \d+)\W*$",
    re.IGNORECASE,
)
"""Lines that accompany the real error, and say less."""
_FATAL: Final = re.compile(
    r"(?i:\b(?:emerg|fatal|panic|crit|critical)\b)|\[ALERT\]"
    r'|^(?:Caused by: |Exception in thread ".*?" )?[\w.$]*(?:Error|Exception)(?: \[\w+\])?(?::|$)'
)
_ERROR: Final = re.compile(
    r"\b(?:error|failed|failure|cannot|can't|could not|couldn't|unable to|invalid|unknown|unrecognized|missing|denied"
    r"|refused|not found|no such|no space|already in use|out of memory|segmentation fault)\b",
    re.IGNORECASE,
)
_PROGRESS: Final = re.compile(
    r"\bLOG: |\b(?:listening|serving|starting|started|running|ready|loading|loaded|connected"
    r"|stopping|shut(?:ting)? ?down)\b",
    re.IGNORECASE,
)
_STAMP: Final = re.compile(
    r"^\[?\d{4}[-/]\d\d[-/]\d\d[ T]\d?\d:\d\d:\d\d[.,\d]*"
    r"(?:Z| ?[+-][\d:]{2,5}| UTC| [A-Z]{2,3}T(?= \[))?\]? +(?:\[\d+\] +)?"
)
_TAG: Final = re.compile(r"^(?:(?:\[\w+\] \d+#\d+|LOG): |\d+ \[ERROR\] |\[ALERT\] \(\d+\) : (?:config : )?)")
"""What nginx, PostgreSQL, MariaDB and HAProxy put after the time. A quotation has little room."""
_ANNOUNCEMENTS: Final = (":", "during initialization of VM")
"""The next line says what has gone wrong."""


class Step(Enum):
    """What a message of systemd says about a unit."""

    START = auto()
    STOP = auto()
    """Somebody has asked for a stop."""
    FAILURE = auto()
    SKIP = auto()
    """A condition, such as that of the lease, has prevented the start."""
    OTHER = auto()


class Entry(NamedTuple):
    at: float
    unit: str
    text: str
    run: str = ""
    """The invocation ID. journald may not know that of a process which has already ended."""
    step: Step | None = None
    """None for the service's own output."""
    priority: int = INFO
    pid: int = 0


class FailedRun(NamedTuple):
    failure: Entry
    """systemd's first message about the failure."""
    since: float
    until: float
    """The error was logged between these times."""
    began: float
    """When systemd has logged the start. With Type=simple, the process may have spoken before that."""


class UnitError(NamedTuple):
    at: float
    unit: str
    text: str


def is_access(text: str) -> bool:
    """Return True for a line about one HTTP request. Its words are a client's, and say nothing about the service."""
    return _ACCESS.search(text) is not None


def sounds_like_error(text: str) -> bool:
    return _may_be_error(text) and bool(_FATAL.search(text) or _ERROR.search(text))


def _may_be_error(text: str) -> bool:
    return not (is_access(text) or _FRAME.match(text) or _is_aside(text))


def _is_aside(text: str) -> bool:
    """The first level in a line is its own. A later one is quoted, as in ``KeyError: 'DEBUG'``."""
    aside = _ASIDE.search(text)
    levels = (_FATAL.search(text), _ERROR_LEVEL.search(text))
    return aside is not None and not any(level and level.start() < aside.start() for level in levels)


def last_error(entries: Sequence[Entry]) -> UnitError | None:
    """Return the error of the service's latest run, or systemd's message if it has logged none. None: no failure."""
    if (run := failed_run(entries)) is None:
        return None
    failure = run.failure
    output = [
        entry._replace(text=line)
        for entry in entries
        if entry.step is None and entry.unit == failure.unit and run.since <= entry.at <= run.until
        if entry.run == failure.run or (not entry.run and entry.at >= run.began)
        for line in entry.text.splitlines()
    ]
    # A process that first speaks after the failure cleans up, as ExecStopPost= does, and has errors of its own.
    if earlier := {line.pid for line in output if line.at <= failure.at}:
        output = [line for line in output if line.pid in earlier]
    text = _own_error(output, failure) or _reason_of_systemd(entries, run)
    return UnitError(failure.at, failure.unit, _quotation(text, failure.unit))


def _quotation(text: str, unit: str) -> str:
    """Return the text as one short line, without its time, its prefixes and MariaDB's bell."""
    line = " ".join(text.replace("\a", "").split())
    line = _TAG.sub("", _STAMP.sub("", line)).removeprefix(f"{unit}: ")
    return plain(line)[:MOST_TEXT]


def failed_run(entries: Iterable[Entry]) -> FailedRun | None:
    """Return the run with which the service has last failed, unless it has run since. Needs only systemd's entries."""
    runs: dict[tuple[str, str], list[Entry]] = {}
    for entry in entries:
        if entry.step is not None and entry.run:
            runs.setdefault((entry.unit, entry.run), []).append(entry)
    latest = {unit: run for (unit, _), run in runs.items() if all(entry.step is not Step.SKIP for entry in run)}
    last_start = max((run[0].at for run in latest.values() if run[0].step is Step.START), default=0.0)
    failed = [run for run in map(_failed, latest.values()) if run and run.failure.at > last_start - ATTEMPT_S]
    newest = max((run.failure.at for run in failed), default=0.0)
    # Of members that fail together, the first has taken the others with it.
    together = (run for run in failed if run.failure.at > newest - LAST_WORDS_S)
    return min(together, key=lambda run: run.failure.at, default=None)


def _failed(run: Sequence[Entry]) -> FailedRun | None:
    ending = next((entry for entry in run if entry.step in (Step.STOP, Step.FAILURE)), None)
    # A requested stop can leave a unit failed, as with Java's exit code 143.
    if ending is None or ending.step is Step.STOP:
        return None
    began = run[0].at if run[0].step is Step.START else 0.0
    return FailedRun(ending, ending.at - LAST_WORDS_S, ending.at + LAG_S, began)


def _reason_of_systemd(entries: Iterable[Entry], run: FailedRun) -> str:
    """Return the message about the failure, or the one that explains it, as for a missing EnvironmentFile=."""
    failure = run.failure
    remarks = [
        entry
        for entry in entries
        if entry.step is Step.OTHER and entry.run == failure.run and run.since <= entry.at <= run.until
    ]
    reasons = []
    if _KILLED in failure.text:
        reasons = [entry for entry in remarks if "OOM killer" in entry.text]
    elif failure.text.endswith(("result 'resources'.", "result 'protocol'.")):
        errors = (entry for entry in remarks if entry.at <= failure.at and _ERROR.search(entry.text))
        reasons = [entry for entry in errors if "ignoring" not in entry.text.lower()]
    return min(reasons, key=lambda entry: entry.priority, default=failure).text


def _own_error(output: Sequence[Entry], failure: Entry) -> str:
    if _KILLED in failure.text:
        return ""  # It had no chance to say anything.
    exceptions = [*_exceptions(output)]
    lines = [line for line in _without_listings(output) if line in exceptions or _may_be_error(line.text)]
    specific = [line for line in lines if not _SUMMARY.search(line.text)]
    # An error just before the end outranks a graver one that the service has outlived by seconds.
    for since in (failure.at - LAG_S, 0.0):
        recent = [line for line in specific if line.at >= since]
        fatal = [line for line in recent if line in exceptions or _FATAL.search(line.text)]
        errors = [line for line in recent if line.priority <= ERR or _ERROR.search(line.text)]
        if found := fatal or errors:
            return _completed(found[-1], output)
    if "code=exited" not in failure.text:
        return ""
    last_words = [line for line in lines if line.at >= failure.at - LAG_S and not _PROGRESS.search(line.text)]
    telling = [line for line in last_words if line in specific] or last_words
    return telling[-1].text if telling else ""


def _without_listings(output: Iterable[Entry]) -> Iterable[Entry]:
    """Yield the lines other than a traceback's source code and a program's usage text."""
    in_listing = False
    for line in output:
        in_listing = bool(_LISTING_HEAD.match(line.text)) or (in_listing and not line.text[:1].strip())
        if not in_listing:
            yield line


def _exceptions(output: Iterable[Entry]) -> Iterable[Entry]:
    """Yield the line that ends each of Python's tracebacks, whatever the exception is called."""
    in_traceback = False
    for line in output:
        if line.text.startswith("Traceback (most recent"):
            in_traceback = True
        elif in_traceback and not line.text.startswith(" ") and not is_access(line.text):
            in_traceback = False
            yield line


def _completed(line: Entry, output: Sequence[Entry]) -> str:
    """Return the text, with its other half if it has two lines, as in ``Syntax error on line 3 of FILE:``."""
    place = output.index(line)
    following = output[place + 1].text if place + 1 < len(output) else ""
    if line.text.endswith(_ANNOUNCEMENTS) and following and not is_access(following):
        return f"{line.text.removesuffix(':')}: {following}"
    preceding = output[place - 1].text if place else ""
    if preceding.endswith(":") and sounds_like_error(preceding) and not _SUMMARY.search(preceding):
        return f"{preceding} {line.text}"
    return line.text
