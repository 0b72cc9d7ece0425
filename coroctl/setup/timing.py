"""Work out which network pause a new cluster rides out and how long its failover takes, and say so in the plan.

docs/internals/lease.md explains the limits. The times are those of nodes with nftables.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.conf.cluster import read_cluster
from coroctl.conf.findings import LocalFacts
from coroctl.conf.lease_length import network_grace_ms
from coroctl.conf.lint_input import Subject
from coroctl.conf.rules.corolistener import slack_ms
from coroctl.conf.rules.totem import timings
from coroctl.conf.schema import number
from coroctl.daemon.vip.service_network import grace_rounds
from coroctl.decision.service_network import ROUNDS, round_us
from coroctl.decision.settings import MS
from coroctl.decision.vms.master.dead_nodes import JOIN_US

if TYPE_CHECKING:
    from coroctl.conf.cluster import ListenerConf
    from coroctl.conf.document import Document

_ARP_FORGETS_MS: Final = 2000
"""In a pause of this length, the kernel can lose all three probes of a neighbour, and forget its MAC address."""
_ARP_RETRY_MS: Final = 1000
_KNET_PONGS: Final = 2


def described(document: Document, *, shared_disk: bool) -> list[str]:
    """Return the sentences on the timing that this file puts in force."""
    subject = Subject(document.render(), document, read_cluster(document), LocalFacts())
    listener = subject.cluster.listener
    own_ms = _rides_out_ms(_corolistener_limit_ms(listener))
    pause_ms = min(own_ms, _rides_out_ms(_corosync_limit_ms(subject)))
    lines = [
        f"With lease_ms {listener.lease_ms}, the master rides out a network pause of {_at_least(pause_ms)}.",
        _failover(subject, shared_disk=shared_disk),
    ]
    if _at_least(pause_ms) != _at_least(own_ms):
        token_ms = timings(subject)["token"]
        advice = f"the lease would allow {_at_least(own_ms)} (coroctl help checklist)"
        lines.insert(1, f"corosync's timeouts limit that pause, with a token of {token_ms} ms; {advice}.")
    return lines


def _corolistener_limit_ms(listener: ListenerConf) -> int:
    """Return the silence after which the lease can have ended, or the master can count as cut off (S2)."""
    heartbeat_us = listener.heartbeat_ms * MS
    rounds = ROUNDS + grace_rounds(network_grace_ms(listener.lease_ms), heartbeat_us)
    return min(listener.lease_ms - 2 * listener.heartbeat_ms, (rounds - 1) * round_us(heartbeat_us) // MS)


def _corosync_limit_ms(subject: Subject) -> int:
    """Return the silence after which corosync can lose quorum, which ends the lease.

    It drops the other nodes after the token and consensus timeouts, unless knet has brought its links up by then.
    """
    totem = timings(subject)
    pongs = _of_links(subject, "knet_pong_count") or _KNET_PONGS
    interval_ms = _of_links(subject, "knet_ping_interval") or totem["token"] // (2 * pongs)
    link_up_ms = (pongs + 2) * interval_ms  # knet needs one pong more than its count, and its pings come late.
    return max(totem["token"] + totem["consensus"] - totem["hold"] - link_up_ms, 0)


def _of_links(subject: Subject, key: str) -> int:
    """Return the highest value that an interface section gives the key; 0 if none does."""
    return max((number(section.get(key) or "") or 0 for section in subject.sections("totem.interface")), default=0)


def _rides_out_ms(silence_ms: int) -> int:
    """Return the longest pause whose silence stays within this limit, even if an ARP request must be repeated."""
    return max(min(silence_ms, _ARP_FORGETS_MS), silence_ms - _ARP_RETRY_MS)


def _failover(subject: Subject, *, shared_disk: bool) -> str:
    listener = subject.cluster.listener
    promise_ms = listener.lease_ms + slack_ms(listener.lease_ms)
    after = "After a power cut of the master,"
    if shared_disk and listener.fencing != "agent":
        return f"{after} the failover waits until you confirm that it is down."
    if shared_disk or listener.takeover_waits:
        # The new master waits for a further promise, and for a limited time until corosync has dropped the node.
        totem = timings(subject)
        dropped_ms = min(totem["token"] + totem["consensus"], 2 * promise_ms + JOIN_US // MS)
        fenced_ms = max(2 * promise_ms, dropped_ms)
        return f"{after} the failover takes {_about(fenced_ms)}, plus fencing and the service's start."
    if listener.node_check_passes == "one":
        return f"{after} the failover waits for the node check, and takes at least {_at_least(promise_ms)}."
    if listener.service:
        return f"{after} the failover takes {_about(promise_ms + listener.service_kill_ms)}, plus the service's start."
    return f"{after} the failover takes {_about(promise_ms)}."


def _at_least(duration_ms: int) -> str:
    return f"{duration_ms // 100 / 10:.1f} s"


def _about(duration_ms: int) -> str:
    return f"about {duration_ms / 1000:.1f} s"
