"""``coroctl watch``: report changes and alarms as they come: as lines, to programs, and to a webhook.

It needs no corolistener. Programs are called as corolistener calls its hooks (hooks.md), and the webhook gets what
Prometheus' Alertmanager would post.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import sys
import time
from base64 import b64encode
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from hashlib import blake2b
from http.client import HTTPException
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.error import HTTPError
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import HTTPRedirectHandler, Request, build_opener

from coroctl.analysis.alarms import all_alarms
from coroctl.analysis.alarms.samples import Standing, StandingAlarms
from coroctl.analysis.history.moves.lines import Digest
from coroctl.analysis.history.moves.live import Places
from coroctl.analysis.history.snapshot_diff import ALARMS, changes
from coroctl.catalogue import events
from coroctl.catalogue.row import Severity
from coroctl.cli import target
from coroctl.daemon.programs.hooks import Hook, Hooks, objection, programs
from coroctl.errors import CoroctlError
from coroctl.words import moment, plain

if TYPE_CHECKING:
    from coroctl.daemon.status.event_details import Value
    from coroctl.model import Snapshot
    from coroctl.sources.feed import Feed, Update

OVER_SSH = True
LOOK_S = 1.0
OLD_LOOKS = 5
"""The first snapshots may show old problems: they are printed, but not sent to hooks or the webhook."""
POST_S = 10.0
"""How long the webhook may take to answer."""
AGAIN_S = 10.0
"""The wait after a post that did not arrive."""
MOST_ENDED = 1000
"""How many alarms that are over are kept for a receiver that fails. Older ones are only counted."""
_NEVER = "0001-01-01T00:00:00Z"

Json = dict[str, Any]


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--exec",
        type=Path,
        metavar="PROGRAM",
        help="also run that program, or all in that folder, as corolistener runs its hooks (see coroctl help hooks)",
    )
    parser.add_argument(
        "--webhook", type=_url, metavar="URL", help="also post each alarm, and its end, in Alertmanager's format"
    )


def _url(text: str) -> str:
    """Return the URL if it can be posted to. Raises ArgumentTypeError, without the URL: it may contain a password."""
    try:
        parts = urlsplit(text)
        host, _ = (parts.hostname or "").encode("idna"), parts.port
    except ValueError:
        raise argparse.ArgumentTypeError(
            "the URL has an invalid host or port; in a password, write / ? # [ ] as %2F %3F %23 %5B %5D"
        ) from None
    if parts.scheme not in ("http", "https") or not host:
        raise argparse.ArgumentTypeError("the URL does not begin with http://HOST or https://HOST")
    if not all("!" <= letter <= "~" for letter in (host.decode() + parts.path + parts.query).rstrip()):
        raise argparse.ArgumentTypeError("the URL contains a space or a non-ASCII character; percent-encode it")
    return text


def run(args: argparse.Namespace) -> int:
    """Report until the process is stopped. Raises CoroctlError if a program may not be run."""
    program = args.exec and args.exec.absolute()  # programs run in the folder /
    if program is not None:
        found = programs(program)
        problems = map(objection, found) if found else [f"{program} is no program, and no folder with programs"]
        if problem := next(filter(None, problems), ""):
            raise CoroctlError(f"--exec: {problem}")
    asyncio.run(report(target.of(args).feed(), program, args.webhook))
    return 0


async def report(feed: Feed, program: Path | None, webhook: str | None) -> None:
    news, host = News(), os.uname().nodename
    hooks = Hooks(_complain, host, program) if program else None
    receiver = Webhook(webhook, host) if webhook else None
    feed.start(lambda _update: None)  # `latest` is polled, since it also detects a frozen corosync
    try:
        while True:
            latest = feed.latest()
            for event in () if latest is None else news.look(latest, time.time()):
                print(moment(time.time()), plain(event.line), flush=True)
                if hooks is not None and not news.is_old:
                    hooks.fire(event.hook, **event.details)
            if receiver is not None:
                receiver.tell(news)
            await asyncio.sleep(LOOK_S)
    finally:
        feed.stop()


def _complain(event: str, /, **details: Value) -> None:
    """Print what a program has done, if it has failed."""
    row = events.row_of(event, details)
    if row.severity is not Severity.INFO:
        print(f"coroctl: {plain(events.sentence(row, details, {}))}", file=sys.stderr, flush=True)


class Event(NamedTuple):
    """Something to report: a line, the name of the event for programs, and their variables."""

    line: str
    hook: Hook
    details: Mapping[str, str]


class News:
    """Compares each snapshot with the previous ones. Pure."""

    def __init__(self) -> None:
        self.alarms = StandingAlarms()
        self.cluster = ""
        self._looks = 0
        self._places, self._digest = Places(), Digest()
        self._before: Snapshot | None = None

    @property
    def is_old(self) -> bool:
        """Whether the events of the last look may be older than this program."""
        return self._looks <= OLD_LOOKS

    def look(self, update: Update, now: float) -> Iterator[Event]:
        """Yield what has happened since the last look. `now`: seconds since 1970."""
        snapshot, before = update.snapshot, self._before
        self._looks, self._before, self.cluster = self._looks + 1, snapshot, snapshot.cluster_name or self.cluster
        yield from (
            Event(one.text, Hook.CHANGE, {"text": one.text})
            for one in changes(before, snapshot)
            if one.code not in ALARMS
        )
        for line in self._digest.take(self._places.take(snapshot, now), now):
            yield Event(line.text, Hook.CHANGE, {"text": line.text})
        begun, over = self.alarms.take(snapshot, all_alarms(snapshot, now), now)
        for one in begun:
            yield Event(f"ALARM: {one.alarm.text}. To do: {one.alarm.todo}", Hook.ALARM, _details(one))
        yield from (Event(f"over: {one.alarm.text}", Hook.RESOLVED, _details(one)) for one in over)


def _details(one: Standing) -> Mapping[str, str]:
    alarm = one.alarm
    return {
        "alarm": alarm.code, "text": alarm.text, "detail": one.where, "severity": alarm.severity.value,
        "todo": alarm.todo,
    }  # fmt: skip


Identity = tuple[str, ...]
"""The labels by which a receiver identifies an alarm."""


class Webhook:
    """Posts all standing alarms whenever one begins or ends, until the receiver has answered that it has them.

    An alarm that ends before the receiver has heard of it is posted as firing first, and as resolved in the next post:
    many receivers ignore the end of an alert that they do not know.
    """

    def __init__(self, url: str, host: str) -> None:
        self._url = url
        self._host = host
        self._standing: dict[Identity, Standing] = {}
        self._untold: dict[Identity, Standing] = {}
        """The alarms whose beginning the receiver has not confirmed."""
        self._ended: dict[Identity, tuple[Standing, float]] = {}
        """The alarms whose end it has not confirmed, and when each ended."""
        self._dropped = 0
        self._posting: asyncio.Task[None] | None = None
        self._trouble = ""

    def tell(self, news: News) -> None:
        """Note what has changed, and begin a post if the receiver lacks something and no post is in progress."""
        before = self._standing
        self._standing = {
            (one.alarm.code, one.alarm.severity.value, one.where, one.alarm.text): one
            for one in news.alarms.now.values()
        }
        if news.is_old:
            return
        self._untold |= {key: one for key, one in self._standing.items() if key not in before}
        self._ended = {key: end for key, end in self._ended.items() if key not in self._standing}
        self._ended |= {key: (one, time.time()) for key, one in before.items() if key not in self._standing}
        for key in list(self._ended)[:-MOST_ENDED]:
            del self._ended[key]
            self._untold.pop(key, None)
            self._dropped += 1
        if (self._untold or self._ended) and (self._posting is None or self._posting.done()):
            self._posting = asyncio.create_task(self._deliver(news.cluster))

    async def _deliver(self, cluster: str) -> None:
        while self._untold or self._ended:
            firing, dropped = self._standing | self._untold, self._dropped
            ended = {key: end for key, end in self._ended.items() if key not in firing}
            body = message({"cluster": cluster, "instance": self._host}, firing.values(), ended.values(), dropped)
            try:
                await asyncio.to_thread(_post, self._url, body)
            except (OSError, HTTPException) as error:
                if str(error) != self._trouble:
                    self._trouble = str(error)
                    print(f"coroctl: --webhook: {plain(self._trouble)}; trying again", file=sys.stderr, flush=True)
                await asyncio.sleep(AGAIN_S)
                return
            self._untold = {key: one for key, one in self._untold.items() if firing.get(key) != one}
            self._ended = {key: end for key, end in self._ended.items() if ended.get(key) != end}
            self._dropped -= dropped
            self._trouble = ""


def message(
    labels: Mapping[str, str], firing: Iterable[Standing], ended: Iterable[tuple[Standing, float]], dropped: int
) -> Json:
    """Return what Alertmanager would post (version 4 of its format). `labels`: those of all alarms."""
    alerts = [_alert(labels, one, _NEVER) for one in firing] + [_alert(labels, one, _time(at)) for one, at in ended]
    return {
        "version": "4",
        "receiver": "coroctl",
        "status": alerts[0]["status"],  # that of the whole group: firing while any alarm is
        "groupKey": f"coroctl:{json.dumps(labels)}",
        "groupLabels": labels,
        "commonLabels": _common(alert["labels"] for alert in alerts),
        "commonAnnotations": _common(alert["annotations"] for alert in alerts),
        "externalURL": "",
        "truncatedAlerts": dropped,
        "alerts": alerts,
    }


def _alert(labels: Mapping[str, str], one: Standing, ends: str) -> Json:
    alarm = one.alarm
    labels = {**labels, "alertname": alarm.code, "severity": alarm.severity.value, "node": one.where}
    return {
        "status": "firing" if ends == _NEVER else "resolved",
        "labels": {name: value for name, value in labels.items() if value},
        "annotations": {"summary": alarm.text, "description": alarm.todo},
        "startsAt": _time(one.since),
        "endsAt": ends,
        "generatorURL": "",
        "fingerprint": blake2b(json.dumps([labels, alarm.text]).encode(), digest_size=8).hexdigest(),
    }


def _common(maps: Iterable[Mapping[str, str]]) -> Mapping[str, str]:
    return dict(set.intersection(*(set(one.items()) for one in maps)))


def _time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat()


class _NoRedirect(HTTPRedirectHandler):
    """urllib would follow a redirect without the message, and take that for delivered."""

    def http_error_302(self, *_: Any, **__: Any) -> None:
        """Leave the answer an error. Its Location is not read: it may be invalid, or repeat a secret of the URL."""

    http_error_301 = http_error_303 = http_error_307 = http_error_308 = http_error_302


def _post(url: str, body: Json) -> None:
    """Post JSON, with the URL's user and password as Basic authentication. Raises OSError or HTTPException."""
    parts = urlsplit(url)
    login, _, address = parts.netloc.rpartition("@")
    if not address.isascii():  # urllib would put the name into the Host header as it is
        host, colon, port = address.partition(":")
        address = f"{host.encode('idna').decode()}{colon}{port}"
    headers = {"Content-Type": "application/json"}
    if login:
        user, _, password = login.partition(":")
        headers["Authorization"] = f"Basic {b64encode(unquote_to_bytes(os.fsencode(f'{user}:{password}'))).decode()}"
    request = Request(parts._replace(netloc=address).geturl(), json.dumps(body).encode(), headers)  # noqa: S310 (see _url)
    try:
        build_opener(_NoRedirect).open(request, timeout=POST_S).close()
    except HTTPError as answer:
        answer.close()
        raise
