"""``coroctl explain``: say what the code of an alarm, a reason or an event means, or lines of logs, and what to do."""

from __future__ import annotations

import argparse
import io
import json
import os
import re
import sys
import time
from collections.abc import Iterator
from typing import cast

from coroctl.analysis.history.lines.characters import visible
from coroctl.analysis.history.lines.cleaning import Cleaner, batches
from coroctl.analysis.history.lines.explain import Explanation, explain
from coroctl.analysis.history.lines.tally import MOST_ERRORS, SHOWN_OF_BURST, Group, Tally
from coroctl.catalogue.manual import Article, articles_about, codes_like
from coroctl.errors import CoroctlError
from coroctl.words import plain
from coroctl_widgets.logfile.decoding import lines_of
from coroctl_widgets.logfile.months import Months

_SEVERITIES = ("critical", "warning", "notice", "info")
_LIKE_A_PATH = re.compile(r"[.~]{0,2}/\S*|\S+\.(?:log|txt|gz|xz|bz2|zst|\d)")


def configure(parser: argparse.ArgumentParser) -> None:
    what = "a code such as quorum.device, log lines in quotes, or a (compressed) log file; default: standard input"
    parser.add_argument("line", nargs="?", metavar="CODE|LINE|FILE", help=what)
    parser.add_argument(
        "--json", action="store_true", help="print one JSON object for each known line, or each case of a code"
    )
    parser.add_argument(
        "--summary", action="store_true", help="print each message once, with its count and its first and last time"
    )
    parser.epilog = (
        "Knows the codes that coroctl shows, and messages of corosync, its quorum device, "
        "Pacemaker, sbd, Proxmox VE, systemd and the kernel. "
        "Exit code 1 if nothing is known. Examples: coroctl explain margin; journalctl -b | coroctl explain"
    )


def run(args: argparse.Namespace) -> int:
    """Print the explanation of each line that is known. Returns 1 if none is. Raises CoroctlError for bad input."""
    if args.line is None and sys.stdin is not None and sys.stdin.isatty():
        print("Paste log lines, and end with Ctrl-D. To look up a code: coroctl explain CODE", file=sys.stderr)
    path = _path(args.line)
    if path is None and (articles := articles_about(args.line)):
        print("\n".join(json.dumps(one._asdict()) if args.json else _article(one) for one in articles))
        return 0
    alone = path is None and len(args.line.strip().splitlines()) == 1
    cleaner, tally, explained = Cleaner(Months(time.time())), Tally(time.time()), set[str]()
    try:
        for lines in _lines(args.line, path):
            pairs, now = zip(*cleaner.clean(lines), strict=True), time.time()
            known = ((given, *counted) for given, line in pairs if (counted := tally.add(line, now, given)))
            if texts := [text for one in known if (text := _text(*one, explained, args, alone=alone))]:
                print("\n".join(texts), flush=True)
    except KeyboardInterrupt:  # the usual end of `journalctl -f | coroctl explain`
        _print_groups(tally, args, alone=alone)
        _print_gaps(tally, cleaner.months, args)
        raise
    _print_groups(tally, args, alone=alone)
    if not alone:
        _print_gaps(tally, cleaner.months, args)
    if not tally.groups:
        similar = " or ".join(codes_like(args.line)) if alone else ""
        print(f"coroctl: no explanation is known{similar and f'; did you mean {similar}?'}", file=sys.stderr)
    return 0 if tally.groups else 1


def _article(one: Article) -> str:
    return f"{one.type} {one.code} ({one.severity}): {one.sentence}" + (
        f"\n    Next: {one.advice}" if one.advice else ""
    )


def _path(argument: str | None) -> str | None:
    """Return the file that the argument names, ``-`` for standard input, or None if the argument is log text."""
    if argument is None or argument == "-":
        return "-"
    is_file = os.access(argument, os.F_OK) or _LIKE_A_PATH.fullmatch(argument)
    return argument if is_file and explain(argument) is None else None


def _lines(argument: str, path: str | None) -> Iterator[list[str]]:
    try:
        if path is None:
            yield from _blocks(io.BytesIO(argument.encode("utf-8", "surrogateescape")))
        elif path != "-":
            with open(path, "rb") as file:  # noqa: PTH123 - pathlib costs a command 5 ms
                yield from _blocks(file)
        elif sys.stdin is not None:
            yield from _blocks(cast("io.BufferedIOBase", sys.stdin.buffer))
    except OSError as error:
        name = "standard input" if path == "-" else path or "the argument"
        raise CoroctlError(plain(f"{name}: {error.strerror or error}")) from None


def _blocks(stream: io.BufferedIOBase) -> Iterator[list[str]]:
    """Return a file's lines in batches, but those of a pipe or terminal as they arrive."""
    return batches(lines_of(stream)) if stream.seekable() else lines_of(stream)


def _text(
    line: str, found: Explanation, group: Group, explained: set[str], args: argparse.Namespace, *, alone: bool
) -> str:
    """Return what is printed for a line as it arrives, and add its ID to `explained`. `alone`: it is the only line."""
    if args.summary:
        return ""
    if args.json:
        return json.dumps({"line": line, **found._asdict()})
    if alone:
        return _meaning(found)
    if not group.is_due:
        return ""
    if group.count == found.repeats or group.is_mixed:
        return _with_meaning(_shown(line), found, explained)
    thinned = "; while it keeps coming, one line a minute is shown" if group.in_burst == SHOWN_OF_BURST else ""
    return f"{_shown(line)}  ({group.count} times so far{thinned})"


def _print_groups(tally: Tally, args: argparse.Namespace, *, alone: bool) -> None:
    """Print all groups for --summary. Otherwise, end the text with those that have more than one message."""
    explained = set[str]()
    if args.summary:
        for group in tally.groups.values():
            print(_group_json(group) if args.json else _with_meaning(_group_text(group), group.found, explained))
    elif not args.json and (repeated := [group for group in tally.groups.values() if group.count > 1]):
        print("" if alone else "\n", "Repeated messages:", sep="")
        for group in sorted(repeated, key=_urgency):
            print(_group_text(group))


def _print_gaps(tally: Tally, months: Months, args: argparse.Namespace) -> None:
    """Print the errors that have no explanation, and say if dates were guessed. Beside JSON, they go to stderr."""
    lines = [_shown(line) for line in tally.errors.values()]
    if lines:
        lines.insert(0, "Errors without an explanation:")
    if more := tally.error_count - len(tally.errors):
        lines.append(f"    and {more} more{'' if len(tally.errors) == MOST_ERRORS else ' like these'}")
    if months.guessed and any(group.count > 1 or (args.summary and args.json) for group in tally.groups.values()):
        lines.append(plain(f"The dates are a guess: {months.guesses}."))
    if lines:
        print("\n" * bool(tally.groups) + "\n".join(lines), file=sys.stderr if args.json else sys.stdout)


def _urgency(group: Group) -> tuple[bool, int, int]:
    return not group.often, _SEVERITIES.index(group.found.severity), -group.count


def _group_json(group: Group) -> str:
    first, last = (stamp.at if stamp else None for stamp in (group.first, group.last))
    counted = {"host": group.host or None, "count": group.count, "first": first, "last": last}
    return json.dumps({"line": group.line, **group.found._asdict(), **counted, "often": group.often})


def _group_text(group: Group) -> str:
    if group.count == 1:
        return _shown(group.line)
    span = ""
    if group.first is not None and group.last is not None:
        first, last = plain(group.first.text), plain(group.last.text)
        span = f" at {first}" if first == last else f" from {first} to {last}"
    return f"{_shown(group.line)}\n    {group.count} times{span}. {group.often or ''}".rstrip()


def _with_meaning(text: str, found: Explanation, explained: set[str]) -> str:
    """Return the text with the explanation below it, unless that has been given already."""
    if found.id in explained:
        return text
    explained.add(found.id)
    return f"{text}\n    {_meaning(found)}"


def _meaning(found: Explanation) -> str:
    return f"{found.means} Next: {found.next[0]}"


def _shown(line: str) -> str:
    return plain(visible(line).expandtabs())
