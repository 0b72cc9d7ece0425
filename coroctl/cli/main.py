"""The ``coroctl`` command: imports and runs the module of the requested command, and no other.

A command module has ``configure(parser)`` and ``run(args) -> exit code``. It also has ``WRONG_CALL`` if its exit code
for invalid arguments is not 1.
"""

from __future__ import annotations

import gc
import sys
from typing import TYPE_CHECKING, Any

from coroctl.cli.node_list import EXIT_CODES, EXIT_ERROR, print_listing
from coroctl.errors import CoroctlError, ModuleMissing

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

COMMANDS = {
    "check": "one line for a monitoring system: what is wrong, and numbers",
    "console": "the live console: what coroctl alone opens on a terminal",
    "conf": "check and compare corosync.conf files; former ones, and what to do about another one",
    "demo": "a real three-node cluster on this host, watched live",
    "events": "what has happened in the cluster, and who did it",
    "explain": "what a line of a log means, and what to do next",
    "fetch": "before corosync starts: take the cluster's current corosync.conf from the other nodes",
    "fence": "ask the fence agents whether nodes are on; nothing is switched",
    "keygen": "make the key that the nodes' corolisteners share, show its fingerprint, or replace it everywhere",
    "lab": "real corosync clusters on this host, to try things on and to break",
    "init": "make a corosync cluster one that corolistener serves: its section in corosync.conf",
    "inventory": "how old the inventory of VMs is, and where its replicas are",
    "links": "every link from this node, with its latency",
    "log": "a log's end, or what matches in all of it, and what comes from now on",
    "metrics": "metrics for Prometheus: printed, written to a file, or served",
    "node": "add a node to the cluster, or remove one",
    "postgresql": "the recipe postgresql-replicated: set a node up, show its replica's state, or rebuild it",
    "status": "all that this node knows of its cluster",
    "vm": "adopt a VM, forget it, or move it to another node",
    "vms": "the managed VMs: where each belongs, and what it does",
    "watch": "changes and alarms as they come, also to programs and to a webhook",
}
"""Each command with a module of its own name (_ instead of -), and its text in ``--help``."""
ALIASES = {"machine": "vm", "machines": "vms"}
"""Former names of commands, which still work."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code. Errors outside this program are printed as one line on stderr."""
    words = list(sys.argv[1:] if argv is None else argv)
    try:
        return _dispatch(words)
    except CoroctlError as error:
        print(f"coroctl: {error}", file=sys.stderr)
        return EXIT_ERROR
    except ModuleNotFoundError as error:
        print(f"coroctl: {ModuleMissing(error)}", file=sys.stderr)
        return EXIT_ERROR
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        # The reader of our output has exited (`coroctl ... | head`), so nobody would see an error message.
        sys.stderr.close()
        return EXIT_ERROR
    except OSError as error:
        from coroctl.cli.text import plain

        where = f"{error.filename}: " if error.filename else ""
        print(f"coroctl: {plain(f'{where}{error.strerror or error}')}", file=sys.stderr)
        return EXIT_ERROR


def _dispatch(words: list[str]) -> int:
    if words != ["-l"]:  # `coroctl -l` runs in prompts and checks: import neither argparse nor the table of changes
        name = ALIASES.get(words[0], words[0]) if words else ""
        if name in commands():
            return _run_command(name, words[1:])
        if not words or words == ["--read-only"]:
            return _run_command("console", words)
        made = parser()
        if not words[0].startswith("-"):
            made.error(f"there is no command {words[0]!r}{_meant(words[0])}; coroctl --help lists them")
        made.parse_args(words)
    # This process lives for 50 ms, and garbage collection, now and at the end, would take a tenth of that.
    gc.disable()
    gc.freeze()
    return print_listing()


def _meant(word: str) -> str:
    from difflib import get_close_matches

    return "".join(f" (did you mean {name}?)" for name in get_close_matches(word, commands(), 1, 0.75))


def commands() -> dict[str, str]:
    """Return every command with its text in ``--help``: `COMMANDS`, and the changes of one node."""
    from coroctl.changes import ChangeKind

    return dict(
        sorted({**COMMANDS, **{kind.command: kind.help for kind in ChangeKind if " " not in kind.command}}.items())
    )


def module_of(name: str) -> Any:
    from importlib import import_module

    return import_module(f"coroctl.cli.commands.{name.replace('-', '_') if name in COMMANDS else 'node_actions'}")


def _run_command(name: str, words: list[str]) -> int:
    from coroctl.cli.parser import Parser

    module, text = module_of(name), commands()[name]
    of_command = Parser(prog=f"coroctl {name}", description=f"{text[0].upper()}{text[1:]}.")
    of_command.wrong_call = getattr(module, "WRONG_CALL", EXIT_ERROR)
    module.configure(of_command)
    code: int = module.run(of_command.parse_args(words))
    return code


def parser() -> argparse.ArgumentParser:
    import argparse

    from coroctl import __version__
    from coroctl.cli.parser import Parser

    listed = "\n".join(f"  {name:<12}  {text}" for name, text in commands().items())
    made = Parser(
        prog="coroctl",
        description="The console of a corosync cluster: live on a terminal, a plain node list with -l or elsewhere.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog=f"commands (coroctl COMMAND --help says more):\n{listed}\n\n{EXIT_CODES}",
        usage="coroctl [-l] [--read-only] [--version] | coroctl COMMAND ...",
    )
    made.add_argument("-l", "--list", action="store_true", help="print the node list and exit")
    made.add_argument("--read-only", action="store_true", help="the console without its actions")
    made.add_argument("--version", action="version", version=f"coroctl {__version__}")
    return made
