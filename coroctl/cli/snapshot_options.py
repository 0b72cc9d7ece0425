"""The option and the exit codes that the commands which show a snapshot share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.cli.node_list import EXIT_CODES

if TYPE_CHECKING:
    import argparse


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON (see coroctl help json)")
    parser.epilog = EXIT_CODES
