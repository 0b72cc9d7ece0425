"""Find out what the failure of a link means for the virtual IPs that share its device (S2 and S4 in lease.md)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import events
from coroctl.decision.service_network import PING_SILENCE_US, ROUNDS, round_us, works_without

if TYPE_CHECKING:
    from coroctl.analysis.forecast.values import Question
    from coroctl.decision.settings import Settings
    from coroctl.model import NodeId, Snapshot


def losing(snapshot: Snapshot, question: Question) -> dict[NodeId, str]:
    """Return the nodes that clients can no longer reach, each with a virtual IP on the failed device."""
    return {
        node.nodeid: one.virtual_ip
        for node in snapshot.nodes
        for one in node.attachments
        if question.link in one.links and node.nodeid in (question.link_on or (node.nodeid,))
    }


def noticed(snapshot: Snapshot, question: Question, settings: Settings, ip: str) -> tuple[int, events.Event] | None:
    """Return when and how a node notices that it has lost the network of a virtual IP; None if it does not."""
    away = {*losing(snapshot, question), *question.gone}
    left = [one for node in snapshot.nodes if node.nodeid not in away for one in node.attachments]
    if works_without(away, (one for one in left if one.virtual_ip == ip)):
        return (ROUNDS + 1) * round_us(settings.heartbeat_us), events.ServiceNetwork(cut_off=True)
    told = snapshot.mastership.settings if snapshot.mastership else None
    return (PING_SILENCE_US, events.Uplink(carrier=True, ping=False)) if told and told.ping_target else None
