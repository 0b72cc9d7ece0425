"""The part of ``coroctl init`` that reads keepalived's files, shows the proposal, and fills in the options from it."""

from __future__ import annotations

import argparse
import glob
import os
import re
import socket
import sys
import textwrap
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from coroctl.conf.cluster import Cluster, NodeConf, read_cluster
from coroctl.conf.document import Document
from coroctl.conf.files import SIZE_MAX, load
from coroctl.conf.keepalived.instances import ChoiceNeeded
from coroctl.conf.keepalived.notes import LOST_CHECKS, Kind, Note
from coroctl.conf.keepalived.proposal import Proposal, Source, propose
from coroctl.errors import ConfigError, CoroctlError
from coroctl.words import plain

_OWN_FILE = "/etc/keepalived/keepalived.conf"
_STOP_FIRST = (
    "Stop keepalived on every node before corolistener starts, or both will hold the addresses. If keepalived keeps"
    " other work, remove these instances from its file and reload it instead."
)
_WITNESS = (
    "Unlike keepalived, corolistener needs a majority. Two hosts need a witness (--witness), a small third host that"
    " only votes; without one, losing either host takes the addresses down."
)


class _Disk:
    def read(self, file: str) -> bytes:
        if os.path.isfile(file) and Path(file).stat().st_size > SIZE_MAX:  # noqa: PTH113 (it never raises)
            raise ConfigError(file, 0, f"the file is larger than {SIZE_MAX // 1024} KiB")
        return load(file)

    def matching(self, pattern: str, directory: str) -> list[str]:
        """Like keepalived, expand braces and skip what is executable."""
        if braces := re.search(r"\{([^{}]*)\}", pattern):
            patterns = (pattern.replace(braces[0], one, 1) for one in braces[1].split(","))
            return [file for one in patterns for file in self.matching(one, directory)]
        found = (Path(directory, name) for name in sorted(glob.glob(pattern, root_dir=directory)))  # noqa: PTH207
        return [os.path.normpath(path) for path in found if path.is_file() and not path.stat().st_mode & 0o111]


def configure(parser: argparse.ArgumentParser) -> None:
    text = "propose the settings for a keepalived.conf; give one file, or one for each node as NODE=FILE"
    parser.add_argument("--from-keepalived", metavar="FILE", nargs="+", action="extend", default=[], help=text)
    text = "the vrrp_instance or sync group to take, if there are several; repeatable"
    parser.add_argument("--keepalived-instance", metavar="NAME", action="append", default=[], help=text)


def shown(args: argparse.Namespace, document: Document | None, fixed: Collection[str]) -> Proposal:
    """Print the proposal for a cluster, or for none, and return it. Options and the keys in `fixed` take precedence."""
    nodes = read_cluster(document).nodes if document else ()
    witness = args.witness.name if args.witness else None
    hosts = [node for node in nodes if node.prio != 0 and witness not in (node.name, str(node.nodeid))]
    try:
        proposal = _proposed(args, hosts)
    except CoroctlError as error:
        raise CoroctlError(plain(str(error))) from None
    replaced = [key for key in proposal.keys if key in fixed or getattr(args, key) is not None]
    keys = {key: setting for key, setting in proposal.keys.items() if key not in replaced}
    taken = proposal._replace(keys=keys, devices={} if "cloud_ip_dev" in replaced else proposal.devices)
    lines = [*_settings(proposal, replaced), *_scripts(taken), *_notes(proposal.notes), "", *_wrapped(_STOP_FIRST)]
    if len(nodes) < 3 and not witness:
        lines += _wrapped(_WITNESS)
    print("\n".join(map(plain, [*lines, ""])), flush=True)
    return taken


def filled(args: argparse.Namespace, proposal: Proposal) -> argparse.Namespace:
    """Return the options as if the user had typed the proposal too."""
    given = dict(args.prio)
    prios = [
        (one.node.name or str(one.node.nodeid), int(one.host.priority.value))
        for one in proposal.readings
        if one.node and not given.keys() & {one.node.name, str(one.node.nodeid)}
    ]
    keys = {key: setting.value for key, setting in proposal.keys.items()}
    return argparse.Namespace(**{**vars(args), **keys, "prio": [*prios, *args.prio]})


def reminders(proposal: Proposal, cluster: Cluster) -> list[str]:
    """Return what to know just before keepalived is stopped, when the proposal has long left the screen."""
    found = []
    lost = next((note for note in proposal.notes if note.code in LOST_CHECKS), None)
    if lost and not (cluster.listener.node_check or cluster.listener.service):
        found.append(
            f"The check at {plain(str(lost.place))} is not carried over. Until you set node_check, a master whose"
            " service has failed keeps the addresses."
        )
    return [*found, "The addresses are down for some seconds, from keepalived's stop until coroctl -l shows a master."]


def _proposed(args: argparse.Namespace, nodes: Sequence[NodeConf]) -> Proposal:
    sources = [_source(word) for word in args.from_keepalived]
    try:
        return propose(sources, args.keepalived_instance, nodes, _Disk())
    except ChoiceNeeded as choice:
        if args.keepalived_instance or args.yes or not sys.stdin.isatty():
            raise
        print(plain(str(choice)))
        return propose(sources, input("instances: ").replace(",", " ").split(), nodes, _Disk())


def _source(word: str) -> Source:
    node, equals, file = word.partition("=")
    if equals and "/" not in node and not os.path.lexists(word):
        return Source(os.path.normpath(Path(file).expanduser()), node)
    return Source(os.path.normpath(word), found_on=socket.gethostname().partition(".")[0] if word == _OWN_FILE else "")


def _settings(proposal: Proposal, replaced: Collection[str]) -> Iterator[str]:
    rows = [
        (f"{key}: {value}", "replaced by an option" if key in replaced else str(place))
        for key, (value, place) in proposal.keys.items()
    ]
    for one in proposal.readings:
        node = f" for {one.name}" if one.name else ""
        rows.append((f"prio: {one.host.priority.value}{node}", str(one.host.priority.place)))
        if one.node and one.node.position in proposal.devices:
            device = one.host.keys["cloud_ip_dev"]
            rows.append((f"cloud_ip_dev: {device.value}{node}", str(device.place)))
    yield "Proposed settings:"
    width = max(len(origin) for _, origin in rows)
    yield from (f"  {origin:{width}}  {setting}" for setting, origin in rows)


def _scripts(proposal: Proposal) -> Iterator[str]:
    scripts: dict[tuple[str, str], list[str]] = {}
    for one in proposal.readings:
        for script in proposal.scripts(one).items():
            scripts.setdefault(script, []).append(one.name or f"the node of {one.file}")
    for (path, text), names in scripts.items():
        yield from ("", f"{path} for {', '.join(names)}:", *(f"  {line}" for line in text.splitlines()))


def _notes(notes: Sequence[Note]) -> Iterator[str]:
    """List the lines under their kind. Those with the same explanation share it."""
    for kind in Kind:
        lines: dict[str, list[Note]] = {}
        for note in sorted((one for one in notes if one.code.kind is kind), key=lambda one: one.place):
            lines.setdefault(note.text, []).append(note)
        if lines:
            yield from ("", f"{kind.value}:")
        for text, same in lines.items():
            yield from (f"  {note.place}: {note.subject}" for note in same)
            yield from _wrapped(text, "      ")


def _wrapped(text: str, indent: str = "") -> list[str]:
    return textwrap.wrap(
        text, 80, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False
    )
