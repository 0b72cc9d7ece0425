"""Turn what ends a command early into an exit code, and at most one line on stderr."""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import TYPE_CHECKING, TextIO

from coroctl.cli.node_list import EXIT_ERROR
from coroctl.errors import CoroctlError, ModuleMissing
from coroctl.terminal import escape_unencodable
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Callable


def exit_code_of(program: str, command: Callable[[], int]) -> int:
    """Run a command, and write the rest of its output. Errors outside this program get no traceback."""
    try:
        try:
            escape_unencodable()
            return command()
        finally:
            _flush(sys.stdout)
    except CoroctlError as error:
        _complain(f"{program}: {error}\n")
    except ModuleNotFoundError as error:
        _complain(f"{program}: {ModuleMissing(error)}\n")
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        _complain("")  # The reader has exited (`coroctl ... | head`), which needs no message. It may have had stderr.
    except OSError as error:
        where = f"{error.filename}: " if error.filename else ""
        _complain(f"{program}: {plain(f'{where}{error.strerror or error}')}\n")
    return EXIT_ERROR


def _complain(text: str) -> None:
    with suppress(OSError):
        _flush(sys.stderr, text)


def _flush(stream: TextIO | None, text: str = "") -> None:
    """Close a stream that cannot be written: Python would try again at its exit, and change the exit code to 120."""
    if stream is None or stream.closed:
        return
    try:
        if text:
            stream.write(text)
        stream.flush()
    except OSError:
        with suppress(OSError):
            stream.close()
        raise
