"""Alarms about corosync itself: whether it answers, its votes, its members, and their configuration files. Pure."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from coroctl.alarms.alarm import Alarm, Kind, Rank, Severity
from coroctl.model import Availability, Node, NodeStatus, Qdevice, Snapshot, Source, label

HEARD_MS: Final = 3000
"""A corolistener that was heard within this time is alive."""
RECENT_S: Final = 600
"""How long a pause of corosync is reported, in seconds."""

_OUTDATED: Final = r"Received config version \((\d+)\) is different than my config version"
_START: Final = "systemctl reset-failed corosync; systemctl start corosync"
_SILENCE = {
    Availability.DOWN: "mend what journalctl -u corosync tells; then systemctl start corosync",
    Availability.SILENT: "look at the host's load and at journalctl -u corosync; a restart takes this node out",
    Availability.DENIED: "run it as root, or as a member of group coroctl where corolistener runs",
    Availability.UNUSABLE: "install what is missing, or run coroctl on another node",
}


def corosync(snapshot: Snapshot) -> Iterator[Alarm]:
    known = snapshot.availability
    if known is Availability.ANSWERED:
        return
    broken = known in (Availability.DOWN, Availability.SILENT)
    severity, kind = (Severity.CRITICAL, Kind.COROSYNC) if broken else (Severity.WARNING, Kind.BLIND)
    text, todo = snapshot.reason or f"corosync: {known.value}", _SILENCE[known]
    if known is Availability.DOWN and (outdated := re.search(_OUTDATED, text)):
        todo = _to_catch_up(snapshot, int(outdated[1]))
    elif known is Availability.DOWN and snapshot.configuration and snapshot.configuration.problem:
        todo = f"mend its configuration first ({snapshot.configuration.problem}); then systemctl start corosync"
    yield Alarm(severity, kind, text, todo, snapshot.local)


def _to_catch_up(snapshot: Snapshot, version: int) -> str:
    """Return what to do for a corosync that has exited because the other nodes have this newer version."""
    conf = snapshot.configuration
    if conf and conf.version is not None and conf.version >= version:
        return f"corosync.conf has been updated since: {_START}"
    by_hand = f"copy corosync.conf from a node that runs; then {_START}"
    if snapshot.mastership is None or _is_proxmox(snapshot):
        return by_hand
    return f"corolistener fetches the file; if it cannot, coroctl events says why (a full disk?). Or {by_hand}"


def _is_proxmox(snapshot: Snapshot) -> bool:
    return snapshot.manager is not None and snapshot.manager.name == "Proxmox VE"


def quorum(snapshot: Snapshot) -> Iterator[Alarm]:
    if snapshot.quorate is not False:
        return
    vote, local, gone = snapshot.quorum, snapshot.node(snapshot.local), _gone(snapshot)
    why = f", with {vote.present} of {vote.expected} votes" if vote else ""
    todo = "look at expected_votes and at the nodes' votes"
    if vote and vote.present >= vote.needed and "WaitForAll" in vote.flags:
        why = f": it waits until it has seen all nodes at once ({vote.present} of {vote.expected} votes)"
        todo = f"start {gone or 'them'}; if surely off: corosync-cmapctl -s quorum.cancel_wait_for_all u8 1"
    elif gone:
        todo = f"bring {gone} back, or their network; if they run without this node, it may have been removed"
        todo = _own_fault(snapshot) or todo
    text = f"{label(local) if local else 'this node'} has no quorum{why}"
    yield Alarm(Severity.CRITICAL, Kind.QUORUM, text, todo)


def margin(snapshot: Snapshot, found: Iterable[Alarm]) -> Iterator[Alarm]:
    """Yield an alarm if the next failure would end quorum, or the service, and no alarm in `found` says why."""
    if _is_split(snapshot):
        return
    explained = any(alarm.kind is Kind.FAILOVER or alarm.rank is Rank.ENDS_SERVICE for alarm in found)
    if snapshot.votes_can_lose == 0 or (snapshot.can_lose == 0 and not explained):
        without = _gone(snapshot)
        if not without and snapshot.qdevice and not snapshot.qdevice.casts_vote:
            without = "the quorum device's vote"
        why = f" without {without}" if without else ": the next failure stops the cluster"
        yield Alarm(Severity.WARNING, Kind.MARGIN, f"no reserve is left{why}", _to_gain_reserve(snapshot))


def _to_gain_reserve(snapshot: Snapshot) -> str:
    """Return what to do so that one more node may fail."""
    device, vote, expected = snapshot.qdevice, snapshot.quorum, _votes(snapshot)
    if fenced := [node for node in missing(snapshot) if node.fenced_at is not None]:
        return "; ".join(f"{was_fenced(node)}: power it on" for node in fenced)
    if gone := missing(snapshot):
        runs = all(any(link.connected for link in node.links) for node in gone)
        how = "its link is up; does it reach every other node?" if runs else "look at power and network"
        return f"bring {_gone(snapshot)} back: {how}"
    if device and not device.casts_vote:
        return _fault_of(device)[1]
    if vote and expected and vote.expected > expected:
        return f"let corosync expect {expected} votes"
    if silent := [label(node) for node in snapshot.nodes if node.can_vote is False]:
        return f"let the corolistener of {', '.join(silent)} vote again: see systemctl status corolistener there"
    if snapshot.is_for_corolistener:
        return "let three nodes vote: then one may fail (coroctl node add)"
    return "let three nodes vote, or two and a quorum device: then one may fail"


def _gone(snapshot: Snapshot) -> str:
    return ", ".join(map(label, missing(snapshot)))


def votes(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield alarms for a quorum device that does not vote, and for expected votes that are not those of the nodes."""
    device, vote, expected = snapshot.qdevice, snapshot.quorum, _votes(snapshot)
    if device and not device.casts_vote:
        yield Alarm(Severity.WARNING, Kind.QUORUM, *_fault_of(device), snapshot.local, "device")
    if vote and _is_split(snapshot):
        text = (
            f"corosync needs {vote.needed} of {expected} votes: nodes without contact can be quorate at the same time"
        )
        todo = f"let nothing run twice; when all nodes are back: corosync-quorumtool -e {expected} (pvecm expected)"
        yield Alarm(Severity.CRITICAL, Kind.QUORUM, text, todo, which="split")
    elif vote and expected and vote.expected > expected:
        text = f"corosync expects {vote.expected} votes, and there are {expected}: an old expected_votes"
        todo = f"take expected_votes out of corosync.conf on every node, and: corosync-quorumtool -e {expected}"
        yield Alarm(Severity.WARNING, Kind.QUORUM, text, todo, which="expected")


def _fault_of(device: Qdevice) -> tuple[str, str]:
    """Return why the quorum device does not vote, and what to do about it."""
    if not device.registered:
        what = "the quorum device does not run on this node"
        return what, "systemctl status corosync-qdevice; systemctl enable --now corosync-qdevice"
    if not device.alive:
        what = "the quorum device has stopped answering on this node"
        return what, "journalctl -u corosync-qdevice; systemctl restart corosync-qdevice"
    what, todo = "the quorum device casts no vote", "corosync-qdevice-tool -s -v says why"
    if device.server_state == "Connected":
        return what, todo
    server = device.server or "its server (TCP 5403)"
    if device.server_state:
        what += f": it has no connection to {server}"
    return what, f"{todo}; does this node reach {server}, and does corosync-qnetd run there?"


def described(device: Qdevice) -> str:
    """Say in words what corosync-quorumtool prints as ``A,NV,NMW``, and what else is known of the quorum device."""
    known = [
        "registered" if device.registered else "not registered",
        "alive" if device.alive else "not alive",
        f"casts {device.votes if device.casts_vote else 0} of {device.votes} votes",
    ]
    if device.server:
        known.append(f"server {device.server} {device.server_state.lower()}".rstrip())
    if device.alive:
        last = device.last_poll and time.strftime("%H:%M:%S", time.localtime(device.last_poll))
        known.append(f"last poll {last or 'unknown (it tells only root)'}")
    return ", ".join(known)


def _votes(snapshot: Snapshot) -> int:
    """Return the votes of all nodes and of the quorum device; 0 if corosync itself has not told them."""
    if snapshot.source is Source.DAEMON:
        return 0
    device = snapshot.qdevice.votes if snapshot.qdevice else 0
    return device + sum(node.votes or 0 for node in snapshot.nodes)


def _is_split(snapshot: Snapshot) -> bool:
    """Whether two groups of nodes without contact could be quorate, other than by the rules of the file."""
    vote, expected = snapshot.quorum, _votes(snapshot)
    if not vote or not snapshot.quorate or 2 * vote.needed > expected:
        return False
    return not {"LastManStanding", "AllowDownscale"}.intersection(vote.flags) and not (
        "2Node" in vote.flags and expected == 2
    )


def missing(snapshot: Snapshot) -> list[Node]:
    """Return the configured nodes that are no members. corosync tells of removed ones, too, until it restarts."""
    return [
        node
        for node in snapshot.nodes
        if node.status is not NodeStatus.JOINED and not (node.status is NodeStatus.LEFT and node.votes is None)
    ]


def _own_fault(snapshot: Snapshot) -> str:
    """Return what to do if this node is alone and its file has an error, such as its own address; else nothing."""
    conf = snapshot.configuration
    is_alone = len(missing(snapshot)) == len(snapshot.nodes) - 1
    return f"mend this node's configuration first: {conf.problem}" if conf and conf.problem and is_alone else ""


def was_fenced(node: Node) -> str:
    return f"{label(node)} was fenced at {time.strftime('%H:%M:%S', time.localtime(node.fenced_at))}"


def nodes(snapshot: Snapshot) -> Iterator[Alarm]:
    for node in missing(snapshot):
        if node.fenced_at is not None:
            yield Alarm(Severity.WARNING, Kind.NODE, was_fenced(node), "power it on", node.nodeid)
            continue
        if node.status is NodeStatus.LEFT:
            text = f"{label(node)} has left the cluster"
        elif node.status is NodeStatus.ABSENT:
            text = f"{label(node)} is configured and was never seen"
        else:
            continue
        todo = "look at its power and network, and there at systemctl status corosync and /etc/corosync/authkey"
        todo = _own_fault(snapshot) or todo
        if any(link.connected for link in node.links):
            text += ", though it runs: its link is up"
            todo = "does it reach every other node? has it the same corosync.conf and key (/etc/corosync/authkey)?"
        elif node.heard_ms is not None and node.heard_ms < HEARD_MS:
            todo = "its corolistener is heard, so the host runs: look at its corosync, and for a partial cut"
        yield Alarm(Severity.WARNING, Kind.NODE, text, todo, node.nodeid)


def configuration(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield alarms for nodes with another file than most, and for a file that is not loaded."""
    most = current_version(snapshot)
    for node in snapshot.nodes:
        if node.status is NodeStatus.JOINED and _is_stale(node, most):
            who, whose = label(node), "majority's" if node.current is None else "cluster's"
            text = f"{who} has loaded configuration {node.config_version}, which is not the {whose}"
            text += f" {most}" if most not in (None, node.config_version) else ""
            todo = "compare the files (coroctl conf diff), copy the right one, and load it: corosync-cfgtool -R"
            if _is_proxmox(snapshot):
                todo = "if it lasts: give /etc/pve/corosync.conf a config_version above all that coroctl status shows"
            elif node.current is False:
                todo = f"if it lasts: coroctl events on {who} says why, and coroctl conf adopt takes the cluster's file"
            yield Alarm(Severity.WARNING, Kind.CONFIGURATION, text, todo, node.nodeid)
    conf = snapshot.configuration
    if conf and conf.problem:
        todo = "mend it before corosync restarts or reloads; coroctl conf lint tells everything that is wrong"
        yield Alarm(Severity.WARNING, Kind.CONFIGURATION, conf.problem, todo, snapshot.local, "error")
    if conf and conf.version is not None and conf.loaded_version not in (None, conf.version):
        text = f"{conf.file} is version {conf.version}, corosync has loaded {conf.loaded_version}"
        todo = "corosync-cfgtool -R makes every node load its file; or put the former file back"
        if conf.problem:
            todo = f"mend its error, or put the former file back; then {todo.partition(';')[0]}"
        yield Alarm(Severity.WARNING, Kind.CONFIGURATION, text, todo, snapshot.local)


def current_version(snapshot: Snapshot) -> int | None:
    """Return the configuration version that the joined nodes with the most votes have loaded."""
    votes: Counter[int] = Counter()
    for node in snapshot.nodes:
        if node.status is NodeStatus.JOINED and node.config_version is not None:
            votes[node.config_version] += node.votes or 0
    return max(votes, key=lambda version: (votes[version], version)) if votes else None


def _is_stale(node: Node, most: int | None) -> bool:
    """Whether the node has loaded an outdated file. Daemons compare contents; without them, compare versions."""
    if node.current is not None:
        return not node.current
    return node.config_version is not None and node.config_version != most


def starved(snapshot: Snapshot, now: float) -> Iterator[Alarm]:
    """Yield an alarm if corosync recently did not get processor time."""
    lately = [pause for pause in snapshot.pauses or () if now - RECENT_S <= pause.at <= now + 1]
    if lately:
        worst = max(pause.ms for pause in lately)
        often = "once" if len(lately) == 1 else f"{len(lately)} times"
        text = f"corosync was not scheduled for up to {worst} ms, {often} in {RECENT_S // 60} minutes"
        todo = "find what takes the processor or makes the host swap, or whether it is itself an overcommitted VM"
        yield Alarm(Severity.WARNING, Kind.STARVED, text, todo, snapshot.local)
