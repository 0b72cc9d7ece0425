"""List the commands that a person runs after ``coroctl init`` has written the file."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from coroctl import shell_commands as shell
from coroctl.cli.init import witness_steps
from coroctl.conf.files import DEFAULT_FILE
from coroctl.errors import ConfigError
from coroctl.model import NodeId
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.cli.file_manager import FileManager
    from coroctl.cli.init.recipe_steps import SetUp
    from coroctl.conf.cluster import Cluster
    from coroctl.daemon.node_config import Loaded


def next_steps(
    file: Path,
    before: Cluster,
    loaded: Loaded,
    manager: FileManager | None,
    stop: list[str],
    set_up: SetUp | None,
    first: Sequence[str] = (),
    notes: Sequence[str] = (),
) -> list[str]:
    """Return the commands with which a person makes the cluster load the file and starts the daemons.

    `stop` stops the service: from now on the daemon starts it, and only on the master. `first` must have run
    before any daemon starts.
    """
    cluster, conf = loaded.cluster, str(file)
    key = cluster.listener.keyfile
    fences, fence_conf = cluster.listener.fencing == "agent", plain(cluster.listener.fence_conf)
    own = own_id(loaded, file)
    others = [node.address for node in cluster.nodes if node.nodeid != own]
    hosts = [node.address for node in cluster.hosts if node.nodeid != own]
    start = [*stop, "systemctl enable --now corolistener", shell.SYNC]
    is_elsewhere = not manager and file.resolve() != Path(DEFAULT_FILE).resolve()
    return [
        f"{plain(conf)} is written, version {cluster.config_version}, and not loaded yet.",
        *(
            [f"Write {fence_conf} on every node (corolistener.conf(5)); coroctl fence test checks it."]
            if fences
            else []
        ),
        *(set_up.notes() if set_up else ()),
        *witness_steps.notes(before, cluster, manager),
        *notes,
        f"Open UDP and TCP port {cluster.listener.port} between the nodes. Then run here, as root:",
        *([] if Path(key).exists() else ["  coroctl keygen"]),
        *([f"  {shell.install(conf, DEFAULT_FILE, 0o644)}"] if is_elsewhere else []),
        f"  {shell.loop(others)}",
        *([] if manager else [f"    {shell.send(shell.EACH, conf, DEFAULT_FILE, 0o644)}"]),
        f"    {shell.send(shell.EACH, key, key, 0o600)}",
        "  done",
        *(f"  {command}" for command in (witness_steps.copies(before, cluster, conf) if manager else ())),
        *(f"  {command}" for command in (manager.commands(conf) if manager else ["corosync-cfgtool -R"])),
        *(f"  {command}" for command in witness_steps.commands(before, cluster, hosts)),
        *(f"  {command}" for command in (set_up.commands(hosts) if set_up else ())),
        *(f"  {command}" for command in (*first, *start)),
        f"  {shell.loop(hosts)}",
        *(f"    {shell.on(shell.EACH, command)}" for command in start),
        "  done",
        "  coroctl -l",
    ]


def own_id(loaded: Loaded, file: Path) -> NodeId | None:
    """Return the id of the node that runs on this host. If it is None, the printed steps name all nodes."""
    from coroctl.daemon.node_config import own_node

    try:
        return own_node(loaded, file)
    except ConfigError:
        return None
