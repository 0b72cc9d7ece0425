"""Prepare standard output for text that comes from elsewhere."""

from __future__ import annotations

import io
import sys


def escape_unencodable() -> None:
    """Make `print` escape the characters that the output's encoding lacks, instead of raising an error."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
