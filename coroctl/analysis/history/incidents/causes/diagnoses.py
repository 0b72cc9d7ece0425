"""The rules that name the cause of an absence. The first one that applies counts.

A cause is known only if no other fault leaves the same evidence, and its words claim no more than that: a power cut,
a crash and a hardware reset all just end a log, so they are one cause. What a node logged before it left comes first,
then what it logged while it was away, and last what the others have seen.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from coroctl.analysis.history.incidents.values import Certainty, Diagnosis

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from coroctl.analysis.history.incidents.causes.scene import Found, Scene
    from coroctl.analysis.history.incidents.reading.facts import Fact

KNOWN, LIKELY, UNKNOWN = Certainty.KNOWN, Certainty.LIKELY, Certainty.UNKNOWN
MOST_CLUES: Final = 8

RULES: Final[Sequence[tuple[str, Certainty, Callable[[Scene], Found]]]] = (
    # It was taken out.
    ("fenced/by-hand", KNOWN, lambda s: s.fenced_by_hand()),
    ("fenced/resource", KNOWN, lambda s: s.fenced_for_resource()),
    ("fenced/sbd", KNOWN, lambda s: s.fenced_through_disk()),
    ("fenced", KNOWN, lambda s: s.fenced_first()),
    ("fenced/alive", KNOWN, lambda s: s.logged("corosync-stopping") and s.logged("fenced fenced-alive", after=0)),
    ("watchdog/no-quorum", KNOWN, lambda s: s.without_quorum(s.watchdog())),
    ("watchdog/clock", LIKELY, lambda s: s.watchdog() and s.clock_advanced()),
    ("watchdog", KNOWN, lambda s: s.watchdog()),
    # It said why it went.
    ("kernel-panic", KNOWN, lambda s: s.logged("kernel-panic")),
    ("overheated", KNOWN, lambda s: s.shut_down_by("overheated")),
    ("ups", KNOWN, lambda s: s.shut_down_by("ups-shutdown")),
    ("config-older", KNOWN, lambda s: s.logged("config-older")),
    ("ring-not-stored", KNOWN, lambda s: s.logged("ring-not-stored")),
    ("corosync-out-of-memory", KNOWN, lambda s: s.killed_for_memory()),
    ("config-invalid", KNOWN, lambda s: s.logged("corosync-died") and s.logged("config-invalid", 2)),
    ("reboot", KNOWN, lambda s: s.rebooted()),
    ("shutdown", KNOWN, lambda s: s.shut_down()),
    ("corosync-stopped", KNOWN, lambda s: s.logged("corosync-stopping")),
    ("corosync-died", KNOWN, lambda s: s.logged("corosync-died")),
    ("sysrq", LIKELY, lambda s: s.booted() and s.logged("sysrq", 5)),
    # It was running.
    ("paused/node", KNOWN, lambda s: s.paused("stalled") and s.paused_only()),
    ("paused", KNOWN, lambda s: s.paused_only()),
    ("paused", LIKELY, lambda s: s.paused("paused")),
    ("paused/node", LIKELY, lambda s: s.paused("stalled")),
    ("network/switch", KNOWN, lambda s: s.interfaces_down(3)),
    ("network/switch", LIKELY, lambda s: s.interfaces_down(2)),
    ("network/interface", KNOWN, lambda s: s.own_interface_down()),
    ("network/interface", LIKELY, lambda s: s.interface_down()),
    ("network/partition", KNOWN, lambda s: s.partition()),
    ("network/packet-loss", LIKELY, lambda s: s.lost_others(30) and s.lost_packets()),
    ("network/pair", LIKELY, lambda s: s.lost_only_some()),
    ("network/isolated", KNOWN, lambda s: s.lost_all_links()),
    ("network/isolated", LIKELY, lambda s: s.cut_off()),
    ("network/alone", LIKELY, lambda s: [] if s.absence.noticed else s.lost_others()),
    # Its corosync went, and does not say why.
    ("left-at-once", LIKELY, lambda s: s.left_at_once()),
    ("left-in-order", LIKELY, lambda s: s.left_in_order()),
    ("corosync-gone", KNOWN, lambda s: s.logged("corosync-gone")),
    ("corosync-hung", LIKELY, lambda s: s.ran_on()),
    # Its log just ends. If it was fenced, it may have been alive until then, and have lost its last lines.
    ("fenced/by-hand", LIKELY, lambda s: s.fenced_by_hand_meanwhile()),
    ("fenced/late", LIKELY, lambda s: s.fenced_late()),
    ("watchdog/no-quorum", LIKELY, lambda s: s.without_quorum(s.watchdog_unfed())),
    ("watchdog", LIKELY, lambda s: s.watchdog_unfed()),
    ("fenced/resource", LIKELY, lambda s: s.booted() and s.failed_stop()),
    ("disk-failed/node", LIKELY, lambda s: s.booted() and s.logged("disk-failed", 300)),
    ("lockup", LIKELY, lambda s: s.logged("lockup", 300)),
    ("down/crashed", KNOWN, lambda s: s.log_ends() if s.was_not_fenced() else []),
    ("down/crashed", LIKELY, lambda s: s.booted()),
    ("down/booted", UNKNOWN, lambda s: s.log_begins_with_boot()),
    ("down/restarted", LIKELY, lambda s: s.restarted()),
    ("down/crashed", LIKELY, lambda s: s.log_is_silent()),
    # There is no log of it.
    ("down/together", UNKNOWN, lambda s: s.lost_with_others()),
)


def diagnosed(scene: Scene) -> tuple[Diagnosis, list[Fact]]:
    """Return the cause of an absence, and the facts that show it."""
    for code, certainty, rule in RULES:
        if found := rule(scene):
            return diagnosis(code, certainty, found, also=scene.signs[:1]), found
    silent = diagnosis("down/silent", UNKNOWN, [], also=scene.signs[:2])
    return silent._replace(fields={"witness": min(scene.survivors)} if len(scene.survivors) == 1 else {}), []


def diagnosis(code: str, certainty: Certainty, found: Sequence[Fact], also: Sequence[Fact] = ()) -> Diagnosis:
    """Return a diagnosis with the fields of its facts; the first fact's count."""
    fields: dict[str, Any] = {}
    for fact in reversed(found[:MOST_CLUES]):
        fields |= fact.fields
    clues = {id(clue): clue for fact in (*found[:MOST_CLUES], *also) for clue in fact.clues}
    return Diagnosis(code, fields, certainty, tuple(clues.values())[:MOST_CLUES])
