"""Reads the file of ``watch --options``. No message quotes a value, since a webhook's URL is a secret."""

from __future__ import annotations

from argparse import ArgumentTypeError
from pathlib import Path
from typing import NamedTuple

from coroctl.cli import toml_file
from coroctl.cli.notifications.webhook import checked_url
from coroctl.errors import ConfigError
from coroctl.words import quoted


class Options(NamedTuple):
    program: Path | None
    webhook: str | None
    verdict: bool


def completed(given: Options, file: Path) -> Options:
    """Return the command line's options, with the file's for those that it lacks. Raises ConfigError."""
    values, lines = toml_file.parse(toml_file.read_lines(file), file)
    for name, value in values.items():
        if problem := _problem(name, value):
            raise ConfigError(str(file), lines.get(name, 0), problem)
    program = given.program or (Path(values["exec"]) if "exec" in values else None)
    webhook = given.webhook or values.get("webhook")
    if program is None and webhook is None:
        raise ConfigError(str(file), 0, "set exec or webhook, or nobody is notified (see coroctl help monitoring)")
    return Options(program, webhook, given.verdict or values.get("verdict", False))


def _problem(name: str, value: object) -> str:
    match name:
        case "verdict":
            return "" if isinstance(value, bool) else "verdict must be true or false, without quotes"
        case "exec":
            is_path = isinstance(value, str) and value.startswith("/") and value.isprintable()
            return "" if is_path else "exec must be one absolute path, in quotes"
        case "webhook":
            if not isinstance(value, str):
                return "webhook must be one URL, in quotes"
            try:
                checked_url(value)
            except ArgumentTypeError as error:
                return f"webhook: {error}"
            return ""
        case _:
            return f"unknown option {quoted(name)}; the options are exec, webhook and verdict"
