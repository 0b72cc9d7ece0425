"""The guard: ends what a master leaves behind when its daemon is frozen, hung or dead.

It is a process of its own (``python3 -IS guard.py watch``), beside the daemon and not below it. It reads the run file,
waits until the lease in it has ended, and then kills the daemon, kills the service and removes the address. Of
coroctl it uses only that file, realtime.py and programs/child.py. It calls the kernel directly, and systemd only for
what the kernel does not know. The daemon kills the service with the same functions.

    guard.py watch [FOLDER [UNIT]]        guard until ended; UNIT is the daemon's
    guard.py clean [FOLDER [UNIT]]        once: act if the lease has ended, else leave everything as it is
    guard.py may-start [FOLDER [UNIT]]    exit code 0 while this node's lease as master runs, else 1

``may-start`` delays every start of the service. So modules that only the other verbs need are imported where they are
used, and `typing` is not imported at all.
"""

from __future__ import annotations

import json
import os
import sys
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from socket import socket

FOLDER = "/run/corolistener"
RUN_FILE = "run.json"
SOCKET = "guard.sock"
PERMIT = "may-start"
ASKING, SETTLED, STRUCK = "units.asking", "units.settled", "units.struck"
"""The names of the list of units that have no start under way (settled_units.py)."""
_DONE = "guard.done"
DAEMON = "corolistener.service"
GRACE_US = 100_000
"""Microseconds after guard_until when the guard acts: the daemon's own clean-up begins when the lease ends."""

_LOOK_S = 0.25
"""Seconds between looks at the clock while a lease is guarded: poll's own clock stops while the host sleeps."""
_IDLE_S = 3.0
_HELPERS_S = 5.0
"""Most seconds for systemctl and nft together; the kills do not wait for them."""
_AGAIN_S = 0.01
_PATIENCE_S = 0.15
"""Seconds for which new processes are spared while systemd has not said whether they clean up or start."""
_FAMILIES = ("arp", "inet", "netdev")
_SLICE = ".slice"


class Facts:
    """The run file's contents: moments in microseconds of CLOCK_BOOTTIME (0: none), and what to end ("": nothing)."""

    __slots__ = ("guard_until", "lease_until", "lock", "may_start", "units", "virtual_ips")

    def __init__(self, values: dict[str, object]) -> None:
        self.lease_until = _moment(values.get("lease_until"))
        self.guard_until = _moment(values.get("guard_until"))
        units = values.get("units")
        self.units = [unit for unit in map(_word, units if isinstance(units, list) else ()) if unit]
        ips = values.get("virtual_ips")
        self.virtual_ips = [
            (_word(one["ip"]), _moment(one.get("prefix")), _word(one.get("device")))
            for one in (ips if isinstance(ips, list) else ())
            if isinstance(one, dict) and one.get("ip")
        ]
        self.lock = _word(values.get("lock"))
        self.may_start = values.get("may_start") is not False  # release 0.1 does not write it


def _moment(value: object) -> int:
    return value if isinstance(value, int) else 0


def _word(value: object) -> str:
    return value if isinstance(value, str) else ""


def read(folder: str) -> Facts | None:
    """Read the run file. Return None if it is missing or cannot be understood."""
    try:
        # One read could mix two versions: on a full /run, the file that was opened is reused two renewals later.
        # During an upgrade, a former daemon may also still overwrite the times in place.
        before, text = None, _text_of_run_file(folder)
        while text != before:
            before, text = text, _text_of_run_file(folder)
        values = json.loads(text)
    except (OSError, ValueError):
        return None
    return Facts(values) if isinstance(values, dict) else None


def _text_of_run_file(folder: str) -> bytes:
    with open(f"{folder}/{RUN_FILE}", "rb", buffering=0) as file:  # noqa: PTH123 - pathlib costs 10 ms
        return file.read()


def now_us() -> int:
    """Return the daemon's clock: microseconds of CLOCK_BOOTTIME."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


def may_start(folder: str, _daemon: str = DAEMON) -> int:
    """Return 0 if this node is master and its lease runs at this moment, else 1."""
    facts = read(folder)
    if facts is None or not facts.may_start or now_us() >= facts.lease_until:
        return 1
    for name in (ASKING, SETTLED, STRUCK):
        try:
            os.unlink(f"{folder}/{name}")  # noqa: PTH108
        except FileNotFoundError:
            continue
        except OSError as error:
            print(f"guard: the start is refused: {error}", file=sys.stderr)
            return 1
    return 0


def watch(folder: str, daemon: str = DAEMON) -> int:
    """Guard for ever. The daemon wakes the guard through its socket, but only the run file counts."""
    from coroctl.daemon.system.realtime import GUARD_PRIORITY, Realtime

    # The disk may hang when the lease ends, so nothing may be left to import then.
    for module in ("encodings.ascii", "select", "struct"):
        __import__(module)
    _run(("true",), time.monotonic() + 1)  # A trial run: what it imports on first use depends on Python's version.
    realtime = Realtime(GUARD_PRIORITY)
    if refused := realtime.start():
        print(f"guard: the host refuses {refused}", file=sys.stderr, flush=True)
    listener = _listen(f"{folder}/{SOCKET}")
    known = read(folder)
    ended = _acted_upon(folder)
    pinged = -_IDLE_S
    _notify_systemd("READY=1")
    while True:
        # An unreadable file means that the lease was not renewed: the last known facts stay in force.
        known = read(folder) or known
        if known is not None and is_due(known, ended):
            ended = known.guard_until
            _act(folder, known, daemon, kill_group(daemon))
        if time.monotonic() - pinged >= _IDLE_S:
            pinged = time.monotonic()
            _notify_systemd("WATCHDOG=1")
        realtime.review()
        _wait(listener, known, ended)


def is_due(facts: Facts, ended: int = 0) -> bool:
    """Return True if the guarded moment has passed, and the guard has not acted upon it yet (`ended`)."""
    return facts.guard_until not in (0, ended) and now_us() >= facts.guard_until + GRACE_US


def _wait(listener: socket, known: Facts | None, ended: int) -> None:
    """Wait for a message from the daemon, the guarded moment, or the next look at the clock."""
    import select

    wait_s = _IDLE_S
    if known is not None and known.guard_until not in (0, ended):
        left_us = known.guard_until + GRACE_US - now_us()
        wait_s = min(max(left_us, 0) / 1e6, _LOOK_S)
    # Not select(2): after SIGSTOP and SIGCONT it waits for its whole timeout again.
    poll = select.poll()
    poll.register(listener, select.POLLIN)
    if poll.poll(wait_s * 1000):
        try:
            while listener.recv(16):
                pass
        except BlockingIOError:
            return


def _listen(path: str) -> socket:
    import socket

    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    if os.path.lexists(path):
        os.unlink(path)  # noqa: PTH108
    os.umask(0o177)
    listener.bind(path)
    return listener


def clean(folder: str, daemon: str = DAEMON) -> int:
    """Act once, as `watch` would, in case it does not run. Called between the daemon's end and its next start."""
    facts = read(folder)
    if facts is not None and is_due(facts, _acted_upon(folder)):
        _act(folder, facts, daemon, set())
    return 0


def _act(folder: str, facts: Facts, daemon: str, dead: set[int]) -> None:
    """End everything of the master on this node, and log that in one line. The daemon's processes (``dead``) have been
    killed before: a daemon that wakes up must not start anything.
    """
    began = time.monotonic()
    late_ms = (now_us() - facts.guard_until) // 1000
    manager, dropped = end(folder, facts)
    _note(folder, facts.guard_until)
    took_ms = (time.monotonic() - began) * 1000
    print(
        f"guard: the lease ended {late_ms} ms ago and was neither renewed nor cleaned up: "
        f"processes killed: {len(dead)} of {daemon}, {len(manager)} of {' '.join(facts.units) or 'no service'}; "
        f"address {','.join(dropped or [ip for ip, _, _ in facts.virtual_ips]) or '-'} "
        f"{'removed' if dropped else 'was not there'}; {took_ms:.0f} ms",
        file=sys.stderr,
        flush=True,
    )


def _acted_upon(folder: str) -> int:
    """Return the guarded moment that a previous guard has acted upon; 0 if there is none."""
    try:
        with open(f"{folder}/{_DONE}", encoding="ascii") as file:  # noqa: PTH123
            return int(file.read())
    except (OSError, ValueError):
        return 0


def _note(folder: str, guard_until: int) -> None:
    try:
        with open(f"{folder}/{_DONE}", "w", encoding="ascii") as file:  # noqa: PTH123
            file.write(str(guard_until))
    except OSError as error:  # only means that the next guard acts once more
        print(f"guard: {error}", file=sys.stderr, flush=True)


def end(folder: str, facts: Facts) -> tuple[set[int], list[str]]:
    """Kill the service, remove the addresses and the lock file, and stop the units in reverse order. Return the
    processes of the service, and the addresses that were there.

    The kill comes first: the address has been silent since the lease ended. The restarted daemon completes the stop.
    """
    from contextlib import suppress
    from threading import Thread

    until = time.monotonic() + _HELPERS_S
    killed = strike(folder, facts.units)
    _unlink(f"{folder}/{PERMIT}")
    dropped = [ip for ip, prefix, device in facts.virtual_ips if remove_address(ip, prefix, device)]
    unlocking = Thread(target=_unlink, args=(facts.lock,), daemon=True)  # That file is on a disk, which may hang.
    with suppress(RuntimeError):
        unlocking.start()
        unlocking.join(_PATIENCE_S)
    kill_work(folder, facts.units, until)
    for family in _FAMILIES:
        _run(("nft", "flush", "set", family, "corolistener", "running"), time.monotonic() + 1)
    for unit in reversed(facts.units):
        _run(("systemctl", "stop", "--", unit), until)
    return killed, dropped


def strike(folder: str, units: Sequence[str]) -> set[int]:
    """Kill all processes of the units, and return them. New starts must have been forbidden.

    A settled unit is struck only once, be it by the daemon or a guard: its later processes are its clean-up.
    """
    spared = struck(folder)
    killed = kill_all(unit for unit in units if unit not in spared)
    try:
        with open(f"{folder}/{SETTLED}", "r+b") as file:  # noqa: PTH123  # a list that is gone is not created
            file.seek(0, os.SEEK_END)
            file.writelines(b"\n%d" % pid for pid in killed | doomed(folder))
        os.replace(f"{folder}/{SETTLED}", f"{folder}/{STRUCK}")  # noqa: PTH105
    except OSError:
        return killed
    return killed


def struck(folder: str) -> set[str]:
    """Return the units that were killed while no start was under way, and have not started since."""
    return {word for word in _struck_list(folder) if not word.isdecimal()}


def doomed(folder: str) -> set[int]:
    """Return the processes that this kill has struck. One that is blocked on a disk is still there."""
    return {int(word) for word in _struck_list(folder) if word.isdecimal()}


def _struck_list(folder: str) -> list[str]:
    try:
        with open(f"{folder}/{STRUCK}", encoding="utf-8") as file:  # noqa: PTH123
            return file.read().split()
    except (OSError, ValueError):
        return []


def kill_work(folder: str, units: Sequence[str], until: float, answer_s: float = 0) -> bool:
    """Kill all processes of the units but their running ExecStop= or ExecStopPost=, and cancel starts under way.

    New starts must have been forbidden. Return True once systemd has said that no start is under way, and nothing but
    clean-up was found after that. Return False if that is not so by `until` (time.monotonic), or systemctl fails.
    Each call of systemctl has until then, and at least `answer_s`. While it is slow, units that may be starting lose
    all their processes.
    """

    def unsure() -> list[str]:
        spared = struck(folder)
        return [unit for unit in units if unit not in spared]

    def systemctl(*words: str) -> str:
        return _run(("systemctl", *words), max(until, time.monotonic() + answer_s), unsure)

    units, settled = with_work(units), False
    while units:
        suspects = [processes(unit) for unit in units]
        text = systemctl("show", "-p", "ActiveState,SubState,ControlPID", "--", *units)
        states = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in text.split("\n\n")]
        if not text or len(states) != len(units):
            kill_all(unsure())
            return False
        spared, old = struck(folder), doomed(folder)
        work = [
            pid
            for unit, pids, state in zip(units, suspects, states, strict=True)
            for pid in pids
            if pid in old or unit not in spared or state.get("ActiveState") != "deactivating"
            if not _cleans(pid, state)
        ]
        _kill(work)
        starting = [unit for unit, state in zip(units, states, strict=True) if state.get("ActiveState") == "activating"]
        if starting:
            systemctl("stop", "--no-block", "--job-mode=ignore-dependencies", "--", *starting)
        elif settled and not work:
            break
        if (work or starting) and time.monotonic() >= until:
            return False
        settled = not starting
    return True


def _cleans(pid: int, state: dict[str, str]) -> bool:
    """Return True if the process belongs to the unit's stop command, for which systemd opens a session, or is gone."""
    command = int(state.get("ControlPID") or 0) if state.get("SubState") in {"stop", "stop-post"} else 0
    try:
        return bool(command) and command in {pid, os.getsid(pid)}
    except ProcessLookupError:
        return True


def _run(words: Sequence[str], until: float, units: Callable[[], list[str]] = list) -> str:
    """Return a program's output; nothing if it fails or is late. If it is slow, keep killing the units' processes."""
    from threading import Event

    from coroctl.daemon.programs.child import Child, Program

    began, ended = time.monotonic(), Event()
    child = Child(Program(words, {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}), ended.set)
    while not ended.wait(_AGAIN_S):
        kill_all(units() if time.monotonic() - began > _PATIENCE_S else ())
        if time.monotonic() >= until and child.kill():
            return ""
    try:
        code, output, _ = child.result()
    except OSError:  # it does not exist, or memory is short
        return ""
    return "" if code else output.decode(errors="replace").strip()


def with_work(units: Iterable[str]) -> list[str]:
    """Return the units whose processes are killed. Those of a mount unit mount, unmount or are the file system."""
    return [unit for unit in units if unit.endswith((".service", ".scope"))]


def kill_all(units: Iterable[str]) -> set[int]:
    return {pid for unit in with_work(units) for pid in kill_group(unit)}


def kill_group(unit: str) -> set[int]:
    """Send SIGKILL to every process in a unit's control group. Return the processes found; empty: none is left.

    It strikes once, since systemd starts ExecStopPost= in the same group a millisecond later.
    """
    paths = groups(unit)
    found = {pid for group in paths for pid in _processes(group)}
    for group in paths:
        try:
            with open(f"{group}/cgroup.kill", "w") as switch:  # noqa: PTH123
                switch.write("1")
        except OSError:  # cgroup v1 has no cgroup.kill; or the group has just gone
            continue
        return found
    _kill(found)
    return found


def kills_atomically() -> bool:
    """Return True if no process can escape `kill_group` by forking. That takes cgroup v2 and Linux 5.14.

    Kernels from before February 2025 have a narrow race all the same (docs/guide/safety.md).
    """
    return any(os.path.exists(f"{top}/init.scope/cgroup.kill") for top in _hierarchies())  # noqa: PTH110


def processes(unit: str) -> set[int]:
    return {pid for group in groups(unit) for pid in _processes(group)}


def _kill(pids: Iterable[int]) -> None:
    import signal

    for pid in pids:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            continue


def groups(unit: str) -> list[str]:
    """Return the unit's control group in each hierarchy that systemd uses; none while it has no process."""
    if not unit:
        return []
    # systemd puts "_" before names that the kernel reserves.
    return [
        path for hierarchy in _hierarchies() for name in (unit, f"_{unit}") for path in _below_slices(hierarchy, name)
    ]


def _below_slices(folder: str, name: str) -> Iterator[str]:
    """Yield groups called `name`. Units are in slices, and slices in slices; all other groups belong to some unit."""
    try:
        inside = [entry.name for entry in os.scandir(folder) if entry.is_dir(follow_symlinks=False)]
    except OSError:
        return
    for entry in inside:
        if entry == name:
            yield f"{folder}/{entry}"
        elif entry.endswith(_SLICE):
            yield from _below_slices(f"{folder}/{entry}", name)


def _hierarchies() -> Iterator[str]:
    with open("/proc/self/mountinfo", encoding="utf-8", errors="surrogateescape") as file:  # noqa: PTH123
        for line in file:
            fields, _, tail = line.partition(" - ")
            kind, _, options = tail.split()[:3]
            if kind == "cgroup2" or (kind == "cgroup" and "name=systemd" in options.split(",")):
                yield fields.split()[4]


def _processes(group: str) -> list[int]:
    """Return the live processes of a control group and of all groups below it."""
    found: list[int] = []
    for folder, _, files in os.walk(group):
        if "cgroup.procs" in files:
            try:
                with open(f"{folder}/cgroup.procs", encoding="ascii") as file:  # noqa: PTH123
                    found += [int(line) for line in file]
            except OSError:
                continue
    return found


def remove_address(address: str, prefix: int, device: str) -> bool:
    """Remove an address. Return False if the kernel had none to remove, or if `device` does not exist."""
    import socket
    import struct

    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        index = socket.if_nametoindex(device)
        packed = socket.inet_pton(family, address)
    except OSError:
        return False
    local = struct.pack("=HH", 4 + len(packed), 2) + packed  # IFA_LOCAL
    body = struct.pack("=BBBBI", family, prefix, 0, 0, index) + local
    # RTM_DELADDR, NLM_F_REQUEST | NLM_F_ACK
    header = struct.pack("=IHHII", 16 + len(body), 21, 5, 1, 0)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as route:
        route.settimeout(1)
        route.send(header + body)
        answer = route.recv(4096)
    error: int = struct.unpack_from("=i", answer, 16)[0]
    return error == 0


def _unlink(path: str) -> None:
    try:
        os.unlink(path)  # noqa: PTH108
    except OSError:
        return


def _notify_systemd(state: str) -> None:
    import socket

    path = os.environ.get("NOTIFY_SOCKET", "")
    if not path:
        return
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as notify:
        try:
            notify.sendto(state.encode(), f"\0{path[1:]}" if path.startswith("@") else path)
        except OSError:
            return


def main(words: list[str]) -> int:
    verbs: dict[str, Callable[..., int]] = {"watch": watch, "clean": clean, "may-start": may_start}
    verb = verbs.get(words[0]) if words else None
    if verb is None or len(words) > 3:
        print(f"usage: guard.py {'|'.join(verbs)} [FOLDER [UNIT]]", file=sys.stderr)
        return 2
    return verb(*(words[1:] or [FOLDER]))


if __name__ == "__main__":
    sys.path.append(os.path.realpath(f"{__file__}/../../../.."))  # -IS leaves coroctl out
    sys.exit(main(sys.argv[1:]))
