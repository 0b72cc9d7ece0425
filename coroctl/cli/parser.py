"""Define the argument parser of every command: argparse with another exit code for invalid arguments."""

from __future__ import annotations

import argparse
import re
import sys
from typing import NoReturn

from coroctl.cli.node_list import EXIT_ERROR


class Parser(argparse.ArgumentParser):
    """An argument parser that exits with 1 on invalid arguments, since argparse's own 2 means "not quorate" here."""

    wrong_call = EXIT_ERROR
    """The exit code for invalid arguments; a command may set its own."""

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        # argparse repeats arguments, even a URL's password, and the URL may lack its scheme.
        message = re.sub(r"(://[^\s:/]*:).*@", r"\1***@", message)
        message = re.sub(r":(?!//)\S+@", ":***@", message)
        self.exit(self.wrong_call, f"{self.prog}: {message}\n")
