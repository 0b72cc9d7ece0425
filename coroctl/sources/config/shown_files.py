"""Read configuration files for display: this node's with lint's findings, and those that other nodes have loaded."""

from __future__ import annotations

from hashlib import sha256
from typing import TYPE_CHECKING

from coroctl.conf.files import load
from coroctl.conf.lint import lint
from coroctl.conf.scanner import scan
from coroctl.errors import ConfigError
from coroctl.model import NodeId
from coroctl.sources.config.host_addresses import local_facts
from coroctl.sources.config.values import LoadedFile, Reading
from coroctl.sources.corolistener.client import Client, ProtocolError

if TYPE_CHECKING:
    from coroctl.conf.findings import LocalFacts


def read(file: str) -> Reading:
    """Read the file and run lint on it. Blocks: reads the disk, and runs `ip` to get this host's addresses."""
    try:
        data = load(file)
    except ConfigError as error:
        return Reading(reason=str(error))
    return checked(data, file, local_facts())


def checked(data: bytes, file: str, facts: LocalFacts | None = None) -> Reading:
    """Run lint on a file's content. `facts`: about the host that the file is for."""
    return Reading(data, scan(data), lint(data, file, facts), sha256(data).hexdigest())


def loaded_by(node: NodeId, client: Client) -> LoadedFile:
    """Ask the node's corolistener for its file. Blocks. Raises CoroctlError with the reason if there is no answer."""
    answer = client.conf(node)
    try:
        return LoadedFile(answer["text"].encode("utf-8", "surrogateescape"), int(answer["version"]))
    except (KeyError, TypeError, ValueError, AttributeError):
        raise ProtocolError("corolistener sent the file in a format that this coroctl does not support") from None
