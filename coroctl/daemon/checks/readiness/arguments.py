"""Tells from a command line which files it reads or writes. Pure.

A path may as well be part of a URL, or something that the program creates. So it counts only if its place, its name or
its option shows what it is for.

That is a guess, unless the path is a program, an interpreter's script or the operand of `test`. A guess makes the
standby not ready, but does not stop a set-up or a change of the configuration.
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
_INTERPRETER = re.compile(rf"{_SHELL.pattern}|(python|perl|ruby|php)[\d.]*|node(js)?|java")
_SCRIPT = re.compile(r"[\w./][\w./@+-]*\.(py|pl|rb|php|[cm]?js|sh|jar)")
_PLAIN_FLAG = re.compile(r"-[uBOw]+|-jar|-server|-[DX].+")
_CONFIGURATION = re.compile(r".*\.(conf|cfg|cnf|ini|ya?ml|toml|json|xml)")
_CONFIGURATION_OPTION = re.compile(r"-[cf]|--?(conf(ig)?([-_.]?file)?|defaults-file)")
_ACCESS_TOOLS = frozenset({"chown", "chgrp", "chmod", "chcon", "chattr", "setfacl"})


class Use(Enum):
    RUN = auto()
    REQUIRE = auto()
    """The command certainly fails without it."""
    READ = auto()
    """This is a guess from the path's name, place or option, and so is WRITE."""
    WRITE = auto()
    OTHER = auto()
    """The command may create it."""


INPUTS = frozenset({Use.REQUIRE, Use.READ})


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


def prepared(program: str, arguments: Sequence[str]) -> tuple[list[Path], bool]:
    """Return the paths of a command that creates no file, and whether it makes them directories.

    There are none if the command may do more than that and changing permissions, or if an operand is unclear.
    """
    name = Path(program).name
    makes = name == "mkdir" or (name == "install" and "-d" in arguments)
    with_value = ("-m", "-o", "-g") if makes else ()
    pairs = zip(("", *arguments), arguments, strict=False)
    operands = [word for before, word in pairs if not word.startswith("-") and before not in with_value]
    if name in _ACCESS_TOOLS and operands and not operands[0].startswith("/"):
        del operands[0]  # the owner or the mode
    is_known = makes or name in _ACCESS_TOOLS or name == "restorecon"
    return list(map(Path, operands)) if is_known and all(map(_PLAIN_PATH.fullmatch, operands)) else [], makes


def relative_script(program: str, arguments: Sequence[str]) -> str:
    """Return the script that an interpreter looks for in the working directory; nothing if in doubt."""
    name = Path(program).name
    if name in ("env", "nohup") and arguments:
        return relative_script(arguments[0], arguments[1:])
    script = _script(name, arguments)
    return script if _SCRIPT.fullmatch(script) and not script.startswith("/") else ""


def _script(program: str, arguments: Sequence[str]) -> str:
    """Return the word that follows an interpreter's plain flags; nothing for any other program."""
    first = next((word for word in arguments if not _PLAIN_FLAG.fullmatch(word)), "")
    return first if _INTERPRETER.fullmatch(program) else ""


def is_input(path: Path, arguments: Sequence[str]) -> bool:
    """Return True for a script or a configuration file. A server may create others in its directory, such as keys."""
    parts = [part for word in arguments for part in word.split("=", 1)]
    option = dict(zip(parts[1:], parts, strict=False)).get(str(path), "")
    if _CONFIGURATION.fullmatch(path.name):
        return not option.startswith("-") or bool(_CONFIGURATION_OPTION.fullmatch(option))
    return not option or bool(_SCRIPT.fullmatch(path.name))


def _use(program: str, option: str, path: str, arguments: Sequence[str]) -> Use:
    if program == "test" and len(arguments) == 2 and option in ("-e", "-f", "-d", "-r", "-s", "-x"):
        return Use.REQUIRE
    if _FILE_TOOL.fullmatch(program) or re.fullmatch(r"--?(o|out|output|dest)", option):
        return Use.OTHER
    if _WRITTEN.fullmatch(path):
        return Use.WRITE
    is_script = not option and (_SHELL.fullmatch(program) or program.startswith(("python", "perl")))
    if is_script or _READ.fullmatch(path) or _READ_OPTION.fullmatch(option):
        return Use.REQUIRE if path == _script(program, arguments) else Use.READ
    return Use.OTHER
