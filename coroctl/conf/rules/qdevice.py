"""Check the quorum device as corosync-qdevice does when it starts (read in its source).

corosync and corolistener run without the device, so no finding here bars either: see `coroctl.conf.lint.blockers`.
"""

from __future__ import annotations

from collections.abc import Iterator

from coroctl.conf.lint_input import Remark, Subject, error, rule, warning
from coroctl.conf.rules.schema import value_problem
from coroctl.conf.schema import QDEVICE_SECTIONS, SECTIONS, U32, Key, Type, number
from coroctl.words import quoted

EXECS_MAX = 32
_EXITS = "corosync-qdevice does not start"
_NET, _HEURISTICS = "quorum.device.net", "quorum.device.heuristics"
_DEFAULT_RANGES = {
    f"{_NET}.connect_timeout": (1000, 120_000),
    f"{_HEURISTICS}.timeout": (1000, 120_000),
    f"{_HEURISTICS}.sync_timeout": (1000, 120_000),
    f"{_HEURISTICS}.interval": (1000, 3_600_000),
}
"""corosync-qdevice's option -S can widen these, so a value outside is only a warning."""


@rule("qdevice")
def _qdevice(subject: Subject) -> Iterator[Remark]:
    """Report what leaves the cluster without the device's votes: two nodes then have no tie-breaker."""
    model = subject.get("quorum.device.model")
    if model is None and not any(entry.path.startswith(f"{_NET}.") for entry in subject.entries()):
        return
    if model != "net":
        what = "the quorum device has no model" if model is None else f"model is {quoted(model)}"
        yield error(subject.line("quorum.device.model"), f"{what}; {_EXITS}", "model: net")
        return
    for path in (f"{_NET}.host", "totem.cluster_name"):
        if subject.get(path) is None:
            yield error(subject.line(path) or subject.line("quorum.device.model"), f"{path} is missing; {_EXITS}")
    yield from _values(subject)
    yield from _algorithm(subject)
    yield from _tie_breaker(subject)
    yield from _heuristics(subject)


def _values(subject: Subject) -> Iterator[Remark]:
    for section in QDEVICE_SECTIONS:
        for name, key in SECTIONS[section].items():
            if (entry := subject.entry(f"{section}.{name}")) is None:
                continue
            said, limits = f"{name} is {quoted(entry.value)}", _DEFAULT_RANGES.get(entry.path)
            if reason := _problem(key, entry.value):
                outcome = "the device cannot connect" if key.type is Type.HOST else _EXITS
                yield error(entry.line, f"{said}: {reason}", outcome)
            elif limits and not limits[0] <= (number(entry.value) or 0) <= limits[1]:
                message = f"{said}: corosync-qdevice takes {limits[0]} to {limits[1]} ms"
                yield warning(entry.line, message, "it does not start, unless its option -S widens the range")


def _problem(key: Key, value: str) -> str:
    if key.type is Type.HOST and not value:
        return "an address or a host name is expected"
    is_number = key.type is Type.NUMBER or (key.choices and all(map(str.isdigit, key.choices)))
    found = number(value) if is_number else None  # strtoll takes a sign and leading zeros
    return value_problem(key, value if found is None else str(found))


def _algorithm(subject: Subject) -> Iterator[Remark]:
    given, line = subject.get(f"{_NET}.algorithm"), subject.line(f"{_NET}.algorithm")
    nodes = subject.cluster.nodes
    if given in {None, "ffsplit"}:
        name = "algorithm ffsplit" if given else "the default algorithm, ffsplit,"
        if subject.cluster.quorum.device_votes != 1:
            yield error(subject.line("quorum.device.votes"), f"{name} needs votes: 1 in quorum.device; {_EXITS}")
        if any(node.votes != 1 for node in nodes):
            yield error(line, f"{name} needs exactly one vote for each node; {_EXITS}")
    elif given == "2nodelms" and len(nodes) != 2:
        yield error(line, f"algorithm 2nodelms is for two nodes, not {len(nodes)}; corosync-qnetd refuses the cluster")
    elif given == "lms":
        votes, needed = subject.cluster.quorum.device_votes, sum(node.votes for node in nodes) - 1
        if votes is not None and votes < needed:
            message = f"algorithm lms needs {needed} votes to keep the last node quorate, and the device has {votes}"
            yield warning(subject.line("quorum.device.votes"), message, "remove votes from quorum.device")
    elif given == "test":
        yield warning(line, f"algorithm test is for developers; {_EXITS} without -S net_test_algorithm_enabled=on")


def _tie_breaker(subject: Subject) -> Iterator[Remark]:
    entry = subject.entry(f"{_NET}.tie_breaker")
    if entry is None or entry.value in {"lowest", "highest"}:
        return
    nodeid, known = number(entry.value) or 0, {node.nodeid for node in subject.cluster.nodes}
    if not 1 <= nodeid <= U32.high:
        yield error(
            entry.line, f"tie_breaker is {quoted(entry.value)}: lowest, highest or a nodeid is expected", _EXITS
        )
    elif nodeid not in known and None not in known:
        yield warning(entry.line, f"tie_breaker is {nodeid}, and no node has this nodeid")


def _heuristics(subject: Subject) -> Iterator[Remark]:
    entry = subject.entry(f"{_HEURISTICS}.mode")
    count = len({one.path for one in subject.entries() if one.path.startswith(f"{_HEURISTICS}.exec_")})
    if entry and entry.value.lower() in {"on", "yes", "1", "sync"} and not 1 <= count <= EXECS_MAX:
        message = f"corosync-qdevice switches heuristics off: it needs 1 to {EXECS_MAX} exec_NAME keys, not {count}"
        yield warning(entry.line, message)
