"""Read the scripts that keepalived runs, and those that they call, for what would not work under corolistener."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum
from itertools import pairwise
from pathlib import PurePath
from typing import NamedTuple

from coroctl.setup.keepalived.translation.parser import MOST_LEVELS, Place
from coroctl.setup.keepalived.translation.shell_text import Call, other_calls, shell_calls

Finder = Callable[[str], tuple[str, bytes]]
"""Returns the path and the first bytes of a program, more than LARGEST if it has them. Raises OSError."""
LARGEST = 256 * 1024

_KEEPALIVED = re.compile(r"(.*(bin|init\.d|rc\.d)/)?\^?\[?k\]?eepalived(\.service|@.*|\$)?|.*/(keepalived|vrrp)\.pid")
_SHELL = re.compile(r"(ba|da|k|z|a)?sh")
_INTERPRETER = re.compile(r"python[\d.]*|perl|ruby|php")
_PASSIVE = re.compile(r"echo|printf|logger|systemd-cat|log|mailx?|wall|mkdir|chown|chgrp|cd|sleep|\[|test")
_PREFIX = re.compile(r"sudo|exec|env|nice|timeout|time|runuser|xargs|stdbuf|systemd-cat")
_OPTIONS_WITH_VALUE = {"timeout": ("-s",), "systemd-cat": ("-t", "-p", "--identifier", "--priority")}
_MANAGER = re.compile(r"systemctl|systemd-run|service|invoke-rc\.d|docker|docker-compose|supervisorctl|ssh")
_SYSTEM_PROGRAM = re.compile(r"(/usr)?/s?bin/[^./]+|(/usr)?/lib/lsb/.*|/etc/(rc\.d/)?init\.d/functions|/etc/profile")
_THROUGH_SYSTEMD = re.compile(r"/lib/lsb/init-functions|init\.d/functions|init-d-script")
_STARTS = re.compile(
    r"""(nohup|setsid|daemon|daemonize|disown)(\ .*)?
    | start-stop-daemon\ (.*\ )?(--start|-[a-z]*S).*
    | (screen|tmux)\ (.*\ )?-d.*
    | (?!.*\ (-[vVh]+|--version|--help)(\ |$))
      ( (nginx|openresty)(?!.*\ -q?[stT]) | haproxy(?!.*\ -q?c) | (httpd|apache2)(?!.*\ -(t|S|M|k\ (stop|graceful)))
      | redis-server|redis-sentinel|mysqld|mysqld_safe|mariadbd|mariadbd-safe|postgres|mongod|memcached|proxysql
      | pgbouncer|dnsmasq|named|dhcpd|openvpn|varnishd|vsftpd|smbd|squid(?!.*\ -k) )(\ .*)?
    | (pg_ctl|apachectl|apache2ctl|ipsec|postfix|catalina\.sh|mycat)\ (.*\ )?(re)?start(\ .*)?
    | conntrackd\ (.*\ )?-d(\ .*)?
    | (?!p?grep|pkill).*\ --(daemon|daemonize|fork|background)([\ =].*)?""",
    re.VERBOSE,
)
_STOPS = re.compile(
    r"(kill|pkill|killall)(?!.* -(s )?(SIG)?(0|1|HUP|USR[12])( |$))( .*)?"
    r"|(?!([ep]?grep|\[\[) ).* (stop|--stop|graceful-stop|quit|shutdown)( .*)?"
    r"|(systemctl|docker|docker-compose) (.* )?(kill|down|rm)( .*)?|systemctl(?=.* --now).* (disable|mask) .*"
)
_TAKES_VERB = re.compile(r".*/init\.d/.*|(.*/)?((?!sysctl)\w+ctl|service|invoke-rc\.d|docker|docker-compose|nginx)")
_STOP_WORDS = {"stop", "quit", "kill", "disable"}


class Flaw(Enum):
    """What a line does, with a ``{}`` for the program, and what to do instead."""

    KEEPALIVED = (
        "names keepalived ({}), which will no longer run",
        "Remove that command. To give up the addresses, a check only has to exit with 1.",
    )
    DAEMON = (
        "starts a process outside systemd ({}), which is killed after a check, and unsupervised after a hook",
        "Give it a systemd unit, and call systemctl start, or name the unit with --service.",
    )
    STOPS = (
        "stops a server ({}) when keepalived stops, so it would be down after the move",
        "Remove notify_stop and reload keepalived, or name the server's unit with --service.",
    )
    UNREADABLE = ("runs a program that cannot be read here ({})", "Correct its path, or remove the command.")
    UNPARSED = (
        "has an open quote, an escape or the VRRP password, so it is unknown what {} stops",
        "Remove that line and reload keepalived, or put the command into a script.",
    )
    COMPUTED = ("runs a command that is only known at run time ({})", "Make sure that it starts no daemon.")

    def __init__(self, text: str, advice: str) -> None:
        self.text, self.advice = text, advice


class Finding(NamedTuple):
    place: Place
    flaw: Flaw
    subject: str
    """It has none of the command's arguments, because they may include a password."""

    def on(self, host: str) -> Finding:
        """Return the finding with the name of the host before that of the file."""
        file = self.place.file.removeprefix(f"{host}:")
        return self._replace(place=Place(f"{host}:{file}", self.place.line))

    def __str__(self) -> str:
        return f"{self.place}: {self.flaw.text.format(self.subject)}. {self.flaw.advice}"


class Review:
    """The findings for some commands on one host."""

    def __init__(self, commands: Iterable[tuple[Place, Sequence[str]]], find: Finder) -> None:
        self._find = find
        self._read: set[str] = set()
        self.findings: list[Finding] = []
        self.stops: list[tuple[Place, str, Sequence[str]]] = []
        """The commands that stop something, each with its program's name and its arguments."""
        self.words: set[str] = set()
        """The names and the port numbers among the commands' arguments, which tell what the service is."""
        for place, words in commands:
            self._call(place.file, Call(place.line, tuple(words)), {}, 0)

    def _found(self, place: Place, flaw: Flaw, subject: str) -> None:
        if (finding := Finding(place, flaw, subject)) not in self.findings:
            self.findings.append(finding)

    def _call(self, file: str, call: Call, variables: dict[str, str], level: int) -> None:
        place, (program, *arguments) = Place(file, call.line), _without_prefixes(call.words)
        name = PurePath(program).name
        if _PASSIVE.fullmatch(name) or (name == "grep" and "-v" in arguments):
            return
        self.words.update(re.findall(r"[A-Za-z][\w-]*|(?<![\w.-])\d+(?![\w.])", " ".join((name, *arguments))))
        at_worst = _assuming_stop(program, arguments)
        if _STOPS.fullmatch(" ".join((name, *at_worst))) and not self._is_wrapper(program, arguments):
            self.stops.append((place, name, at_worst))
        if level > MOST_LEVELS:
            self._found(place, Flaw.UNREADABLE, f"more than {MOST_LEVELS} levels of scripts")
        elif any(map(_KEEPALIVED.fullmatch, (program, *arguments))):
            self._found(place, Flaw.KEEPALIVED, name)
        elif _MANAGER.fullmatch(name):
            return
        elif call.in_background or ("/init.d/" not in program and _STARTS.fullmatch(" ".join((name, *arguments)))):
            self._found(place, Flaw.DAEMON, f"{name} &" if call.in_background else name)
        elif inline := _inline(name, arguments):
            self._shell(inline, place, variables, level)
        elif program in {".", "source"} or _SHELL.fullmatch(name) or _INTERPRETER.fullmatch(name):
            script = next((one for one in arguments if not re.fullmatch(r"-.*|pipefail|errexit|nounset", one)), "")
            if not script or (_INTERPRETER.fullmatch(name) and {"-c", "-e", "-m"} & {*arguments}):
                self._found(place, Flaw.COMPUTED, name)
            else:
                self._follow(place, script, variables, level, name)
        else:
            self._follow(place, program, dict(variables), level)

    def _is_wrapper(self, program: str, arguments: Sequence[str]) -> bool:
        """Return True for a script whose own lines tell what it does with an argument such as ``stop``."""
        name = PurePath(program).name
        if _SHELL.fullmatch(name) or _INTERPRETER.fullmatch(name) or _inline(name, arguments):
            return True
        if "/" not in program or "/init.d/" in program or _SYSTEM_PROGRAM.fullmatch(program):
            return False
        try:
            return self._find(program)[1].startswith(b"#!")
        except OSError:
            return False

    def _shell(self, text: str, start: Place, variables: dict[str, str], level: int) -> None:
        waits = any(call.words[0] == "wait" for call in shell_calls(text, start.file, {}))
        for call in shell_calls(text, start.file, variables, start.line):
            self._call(start.file, call._replace(in_background=False) if waits else call, variables, level + 1)

    def _follow(self, place: Place, program: str, variables: dict[str, str], level: int, runner: str = "") -> None:
        if re.search(r"[$`]", program) or (level and "/" in program and not program.startswith("/")):
            self._found(place, Flaw.COMPUTED, program.split()[0])
            return
        try:
            path, data = self._find(program)
        except OSError as error:
            # In a script, what does not exist is a function, a builtin or an optional file, and starts nothing.
            if not (level and isinstance(error, FileNotFoundError)):
                self._found(place, Flaw.UNREADABLE, f"{program}: {error.strerror}")
            return
        if path in self._read or data.startswith(b"\x7fELF") or (level and _SYSTEM_PROGRAM.fullmatch(path)):
            return
        self._read.add(path)
        text = data.decode(errors="replace")
        if len(data) > LARGEST or "\0" in text:
            self._found(place, Flaw.UNREADABLE, f"{path}: not a text of at most {LARGEST // 1024} KiB")
        elif _INTERPRETER.search(text.partition("\n")[0] if text.startswith("#!") else runner):
            for call in other_calls(text, path):
                self._call(path, call, {}, level + 1)
        elif not ("/init.d/" in path and _THROUGH_SYSTEMD.search(text)):
            self._shell(text, Place(path, 1), variables, level)


def stopped_servers(
    commands: Collection[tuple[Place, Sequence[str]]], find: Finder, service: Collection[str]
) -> list[Finding]:
    """Return the lines that may stop anything but keepalived and the `service`, whose names have no suffix."""
    review = Review(((place, words) for place, words in commands if words), find)
    findings = [one for one in review.findings if one.flaw is Flaw.UNREADABLE]
    findings += [Finding(place, Flaw.UNPARSED, "notify_stop") for place, words in commands if not words]
    for place, name, arguments in review.stops:
        named = {one.removesuffix(".service") for one in arguments if not one.startswith("-")} - _STOP_WORDS
        if name not in service and not all(one in service or _KEEPALIVED.fullmatch(one) for one in named or {name}):
            findings.append(Finding(place, Flaw.STOPS, name))
    return findings


def _assuming_stop(program: str, arguments: Sequence[str]) -> Sequence[str]:
    """Return the arguments with ``stop`` for a verb that is only known at run time, as in ``systemctl "$1" nginx``."""
    operands = [one for one in arguments if not one.startswith("-")]
    if not operands or not _TAKES_VERB.fullmatch(program):
        return arguments
    verb = operands[:2][-1] if PurePath(program).name in {"service", "invoke-rc.d"} else operands[0]
    return ["stop" if one == verb and re.search(r"[$`]", verb) else one for one in arguments]


def _without_prefixes(words: Sequence[str]) -> Sequence[str]:
    """Return the command that sudo, timeout and the like would run."""
    rest = list(words)
    while rest and _PREFIX.fullmatch(name := PurePath(rest[0]).name) and not _inline(name, rest):
        del rest[0]
        amount = r"|\$\{?\w+\}?" if name in {"timeout", "nice"} else ""  # Elsewhere, a variable is the program.
        while rest and re.fullmatch(rf"-.*|\w+=.*|[\d.]+[smh]?{amount}", rest[0]):
            del rest[: 2 if rest[0] in _OPTIONS_WITH_VALUE.get(name, ("-u", "-g")) else 1]
    return rest or words


def _inline(name: str, arguments: Sequence[str]) -> str:
    """Return the text that the command passes to a shell, if it does so."""
    if name == "eval":
        return " ".join(arguments)
    if _SHELL.fullmatch(name) or name in {"su", "runuser", "flock"}:
        for option, text in pairwise(arguments):
            if re.fullmatch(r"-[a-z]*c", option):
                return text
            if _SHELL.fullmatch(name) and "/" in option:  # The remaining options are those of a script.
                break
    return ""
