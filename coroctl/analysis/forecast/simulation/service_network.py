"""Find out what the failure of a link means for the virtual IPs that share its device (S2, L16).

The device is assumed to keep its carrier, which is the slower case. Replication is assumed to survive; if it does not
and `replica_sync` is 0, the real master keeps its role.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.conf.lease_length import network_grace_ms
from coroctl.decision import events
from coroctl.decision.service_network import PING_SILENCE_US, ROUNDS, round_us, works_without
from coroctl.decision.settings import MS

if TYPE_CHECKING:
    from coroctl.analysis.forecast.values import Question
    from coroctl.decision.settings import Settings
    from coroctl.model import Node, NodeId, Snapshot


def losing(snapshot: Snapshot, question: Question) -> dict[NodeId, str]:
    """Return the nodes that clients can no longer reach, each with a virtual IP on the failed device."""
    return {
        node.nodeid: one.virtual_ip
        for node in snapshot.nodes
        for one in node.attachments
        if question.link in one.links and node.nodeid in (question.link_on or (node.nodeid,))
    }


def noticed(snapshot: Snapshot, question: Question, settings: Settings, node: Node) -> tuple[int, events.Event] | None:
    """Return when and how one of those nodes notices its loss; None if it does not."""
    lost = losing(snapshot, question)
    away = {*lost, *question.gone}
    left = [one for other in snapshot.nodes if other.nodeid not in away for one in other.attachments]
    grace_us = network_grace_ms(settings.lease_us // MS) * MS
    if works_without(away, (one for one in left if one.virtual_ip == lost[node.nodeid])):
        return (ROUNDS + 1) * round_us(settings.heartbeat_us) + grace_us, events.ServiceNetwork(cut_off=True)
    if node.attachments[0].has_ping_target:
        return PING_SILENCE_US + grace_us, events.Uplink(carrier=True, ping=False)
    return None
