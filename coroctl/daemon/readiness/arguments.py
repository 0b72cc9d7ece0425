"""Tells from a command line which files it reads or writes, and whether it changes the firewall. Pure.

A path may as well be part of a URL, or something that the program creates. So it counts only if its place, its name or
its option shows what it is for.
"""

from __future__ import annotations

import re
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_SHELL = re.compile(r"(ba|da|z|k)?sh")
_ENGINE = re.compile(r"podman|docker|nerdctl|systemd-nspawn|chroot|bwrap|ssh")
_FILE_TOOL = re.compile(r"mkdir|touch|install|rm|rmdir|cp|mv|ln|tee|rsync|find|test|\[|echo|openssl|ssh-keygen")
_READ = re.compile(r"/(etc|usr(?!/local/var))/.*(?<!\.d)|.*\.(conf|cfg|cnf|ini|ya?ml|toml|pem|crt|py|pl|rb|js|sh|jar)")
_READ_OPTION = re.compile(r"--?(conf(ig)?([-_.]?file)?|defaults-file|cert|directory|chdir|(doc|web)-?root)")
_WRITTEN = re.compile(r".*\.(log|pid)")
_PLAIN_PATH = re.compile(r"/[\w./@+-]+")
_LAST_PROGRAM = re.compile(rf"(?:^|;|&&)\s*(?:exec\s+)?({_PLAIN_PATH.pattern})(?:\s(?:[^;&|]|(?<=>)&)*)?$")


class Use(Enum):
    RUN = auto()
    READ = auto()
    WRITE = auto()
    OTHER = auto()
    """The command may create it."""


def named(program: str, arguments: Sequence[str]) -> Iterator[tuple[Path, Use]]:
    name = Path(program).name
    is_script = bool(_SHELL.fullmatch(name) and arguments and re.fullmatch(r"-\w*c", arguments[0]))
    if is_script or name in ("env", "nohup"):
        inner = [word for word in arguments[is_script:] if word != "exec"]
        if inner and _PLAIN_PATH.fullmatch(inner[0]) and not re.search(r"[;&|<>`]", "".join(inner)):
            yield Path(inner[0]), Use.RUN
            yield from named(inner[0], inner[1:])
        else:
            yield from _of_script(" ".join(arguments[is_script:]))
        return
    for before, word in zip(("", *arguments), arguments, strict=False):
        option, value = word.split("=", 1) if "=" in word else (before, word)
        is_volume = name == "podman" and option in ("-v", "--volume")
        value = value.partition(":")[0] if is_volume else value
        if not _PLAIN_PATH.fullmatch(value):
            continue
        if not _ENGINE.fullmatch(name):
            yield Path(value), _use(name, option, value, arguments)
        elif is_volume or option in ("--env-file", "--rootfs"):  # Other paths are not this host's.
            yield Path(value), Use.READ


def _of_script(script: str) -> Iterator[tuple[Path, Use]]:
    """Of several shell commands, only the last one's program counts, unless the others test for it or create it."""
    paths, last = _PLAIN_PATH.findall(script), _LAST_PROGRAM.search(script)
    for path in paths:
        yield Path(path), Use.RUN if last and last[1] == path and paths.count(path) == 1 else Use.OTHER


def changes_firewall(program: str, arguments: Sequence[str]) -> bool:
    """Return True if the command may open a port itself, so that a standby's rules say nothing."""
    name = Path(program).name
    publishes = name in ("podman", "docker", "nerdctl") and any(re.match("-[pP]|--publish", one) for one in arguments)
    return publishes or name.startswith(("nft", "iptables", "ip6tables", "ufw", "firewall-cmd"))


def _use(program: str, option: str, path: str, arguments: Sequence[str]) -> Use:
    if program == "test" and len(arguments) == 2 and option in ("-e", "-f", "-d", "-r", "-s", "-x"):
        return Use.READ
    if _FILE_TOOL.fullmatch(program) or re.fullmatch(r"--?(o|out|output|dest)", option):
        return Use.OTHER
    if _WRITTEN.fullmatch(path):
        return Use.WRITE
    is_script = not option and (_SHELL.fullmatch(program) or program.startswith(("python", "perl")))
    return Use.READ if is_script or _READ.fullmatch(path) or _READ_OPTION.fullmatch(option) else Use.OTHER
