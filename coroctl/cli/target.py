"""Give a command its cluster: this node's or, with ``--host``, ``--cluster`` or ``--ssh``, one over ssh.

These options may stand anywhere on the command line, so `main` takes them out before a command's parser sees the rest.
A command gets them only if its module sets ``OVER_SSH``; all others refuse them. Sources are imported on first use.
"""

from __future__ import annotations

import sys
from functools import cached_property
from typing import TYPE_CHECKING

from coroctl.errors import CoroctlError

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from coroctl.cli.user_config import Cluster
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.control.access.remote import RemoteCluster
    from coroctl.model import Snapshot
    from coroctl.sources.feed import Feed

_VALUES = {"--host": 1, "--cluster": 1, "--ssh": 0}
"""Each option, and the number of its values."""
TIMEOUT_S = 8.0
"""How long a command waits for hosts. Monitoring systems commonly give a plugin 10 s."""


class Target:
    """The cluster that a command works on. Nothing is started until a method needs it."""

    def __init__(self, hosts: Sequence[str] = (), words: Sequence[str] = (), listed: Cluster | None = None) -> None:
        """`hosts`: destinations of ssh; none for this node. `words`: the command line without this module's options."""
        self.hosts, self.words = tuple(hosts), tuple(words)
        self.listed = listed
        """The cluster's settings, if it was chosen by its name in config.toml."""

    @cached_property
    def remote(self) -> RemoteCluster:
        """The cluster of `hosts`. The first use starts ssh, and does not wait for it."""
        from coroctl.control.access.remote import RemoteCluster

        cluster = RemoteCluster(self.hosts)
        cluster.connect()
        return cluster

    def snapshot(self, timeout_s: float = TIMEOUT_S) -> Snapshot:
        """Return the cluster's present state, with the reason if it cannot be read."""
        if self.hosts:
            return self.remote.conclusion(timeout_s)
        from coroctl.sources.query import everything

        return everything()

    def feed(self) -> Feed:
        if self.hosts:
            return self.remote
        from coroctl.sources.live import Watch

        return Watch()

    def cluster(self) -> ClusterAccess:
        if self.hosts:
            return self.remote
        from coroctl.control.access.local import LocalCluster

        return LocalCluster()

    def relay(self, *, follow: bool = False, exact: bool = False) -> int:
        """Run this command with the first host's own coroctl, print what it prints, and return its exit code.

        Control characters are printed as text, unless the output is a file that must be `exact`.
        """
        from coroctl.cli.text import escape_unencodable
        from coroctl.sources.remote.node_command import NodeCommand

        escape_unencodable()
        with NodeCommand(self.remote.first_host(), self.words, follow=follow) as command:
            if exact:
                sys.stdout.buffer.writelines(command.output())
            for line in () if exact else command.lines():
                print(line, flush=follow)
            sys.stdout.flush()
            sys.stderr.write("".join(f"{line}\n" for line in command.errors))
            return command.code

    def close(self) -> None:
        if "remote" in vars(self):
            self.remote.stop()


def of(args: argparse.Namespace) -> Target:
    """Return the cluster that the command line names."""
    found: Target = getattr(args, "target", None) or Target()
    return found


def configure(parser: argparse.ArgumentParser) -> None:
    """Add the options, for `chosen`, for help and for completion."""
    where = parser.add_argument_group("over ssh").add_mutually_exclusive_group()
    text = "use the cluster of that host; repeat to name several of its nodes"
    where.add_argument("--host", action="append", metavar="[USER@]HOST", help=text)
    where.add_argument("--cluster", metavar="NAME", help="use the cluster of that name in config.toml")
    where.add_argument("--ssh", action="store_true", help="on a node: also read the other nodes")


def split(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return this module's options with their values, and the other words."""
    options: list[str] = []
    others: list[str] = []
    rest = list(words)
    while rest and rest[0] != "--" and others != ["lab"]:  # `lab` has an --ssh of its own, and runs other commands
        name, equals, _ = rest[0].partition("=")
        is_ours = name in _VALUES and (name, others[:1]) != ("--cluster", ["postgresql"])  # it has its own, too
        count = 1 if equals or not is_ours else 1 + _VALUES[name]
        (options if is_ours else others).extend(rest[:count])
        del rest[:count]
    return options, others + rest


def chosen(options: argparse.Namespace, words: Sequence[str]) -> Target:
    """Return the cluster that the parsed options name."""
    if options.ssh:
        from coroctl.sources.remote.host import THIS_HOST

        return Target([THIS_HOST], words)
    if options.cluster is not None:
        from coroctl.cli import user_config

        listed = user_config.cluster_named(user_config.path(), options.cluster)
        return Target(listed.hosts, words, listed)
    return Target(options.host or (), words)


def local_only(what: str) -> CoroctlError:
    """Return the error for a command that cannot work over ssh."""
    return CoroctlError(f"{what} does not work over ssh: run it on the host itself, without --host, --cluster or --ssh")
