"""Install the scripts that run keepalived's checks and notifications, and list the commands that replace keepalived."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl import shell_commands as shell
from coroctl.cli.init import recipe_steps
from coroctl.recipes import installer
from coroctl.recipes.recipe import File

if TYPE_CHECKING:
    from coroctl.conf.cluster import Cluster
    from coroctl.conf.keepalived.proposal import Proposal
    from coroctl.model import NodeId

_STOP = "systemctl disable --now keepalived"
_MODE = 0o700
"""A command may have a password among its arguments."""


class Replacement(NamedTuple):
    files: list[installer.Planned]
    """This node's scripts and, beside them, those of other nodes that differ."""
    commands: list[str]
    """To be run before any daemon starts."""


def plan(proposal: Proposal, cluster: Cluster, own: NodeId | None) -> Replacement:
    others = [node for node in cluster.hosts if node.nodeid != own]
    here = proposal.scripts(proposal.reading_of(own))
    texts, commands = dict(here), []
    for node in others:
        for path, text in proposal.scripts(proposal.reading_of(node.nodeid)).items():
            source = path if text == here[path] else f"{path}.node{node.nodeid}"  # No hook has a dot in its name.
            texts[source] = text
            commands.append(shell.send(node.address, source, path, _MODE, "-b"))
    hosts = [node.address for node in others]
    files = [installer.planned(File("", path, _MODE), text) for path, text in texts.items()]
    return Replacement(files, [*commands, shell.on_each(hosts, _STOP), _STOP])


def preview(files: list[installer.Planned]) -> list[str]:
    return ["Scripts to install on this node:", *recipe_steps.preview(files)] if files else []
