"""Random states of a real cluster: what `coroctl what-if` says of a node's power failure, and what then happens."""

from __future__ import annotations

import json
import os
import sys
import time
from contextlib import suppress
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.analysis.history.records import records_of
from coroctl.decision.actions import Step
from coroctl.decision.lease_types import PASSING
from coroctl.errors import LabError
from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.vms import vms
from tests.lab.corolistener.cluster import edit
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Iterator

HEAD = ("state", "lost", "master: forecast, real", "downtime", "VMs placed as forecast", "last VM started", "agrees")
SIZES_MIB = (64, 128, 256, 384, 512, 768, 1024)
CHECK, UNFIT = "/usr/local/sbin/is-fit", "/run/unfit"
TOLERANCE = 0.2
WAIT_S = 60
_UNSETTLED = {"check-pending", "not-quorate", "hears-too-few", *(reason.value for reason in PASSING)}


class Result(NamedTuple):
    master: int | None
    downtime_s: float
    places: dict[str, int | None]
    vms_s: float


def _is_at_rest(vm: dict[str, Any]) -> bool:
    return vm["seen"] in ("running", "paused") and vm["seen_on"] == vm["node"] and not vm["moving_to"]


class Trial:
    def __init__(self, lab: Lab, random: Random) -> None:
        self.lab, self.random = lab, random

    def on(self) -> list[str]:
        return [name for name in self.lab.names if self.lab.is_on(name)]

    def order(self, *words: str) -> bool:
        return self.lab.ask(self.on()[0], "coroctl", *words, "--yes", timeout_s=WAIT_S).returncode == 0

    def set_up(self) -> None:
        """Configure a node_check, and adopt VMs of various sizes."""
        script = f"printf '#!/bin/sh\\ntest ! -e {UNFIT}\\n' > {CHECK}; chmod +x {CHECK}"
        for name in self.lab.names:
            self.lab.run(name, "sh", "-c", script)
        edit(self.lab, lambda text: text.replace("corolistener {", f"corolistener {{\n  node_check: {CHECK}"))
        self.settle()
        for size in SIZES_MIB:
            name, at = f"m{size}", self.random.choice(self.lab.names)
            definition = vms.xml(name).replace("'MiB'>2<", f"'MiB'>{size}<")
            self.lab.run(at, "sh", "-ec", f"virsh -q define /dev/stdin <<'END'\n{definition}END\nvirsh -q start {name}")
            self.lab.until(
                lambda name=name, at=at: self.order("vm", "adopt", name, at), WAIT_S, f"{name} to be adopted"
            )

    def vms(self) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = json.loads(self.lab.run(self.on()[0], "coroctl", "vms", "--json"))["machines"]
        return found

    def settle(self) -> dict[str, Any]:
        """Wait until there is a master, and all nodes and VMs have come to rest. Return the daemon's status."""

        def settled() -> dict[str, Any] | None:
            told, on = self.lab.snapshot(self.on()[0]), self.on()
            nodes = [one for one in told["nodes"] if one["name"] in on]
            ready = {one["nodeid"] for one in nodes if one["current"] and one["barred"] not in _UNSETTLED}
            if len(ready) < len(on) or told["mastership"]["master"] not in ready or told["change"]:
                return None
            if set(told["corosync"]["members"]) != ready or any(one["free_mib"] is None for one in nodes):
                return None
            return told if all(vm["node"] in ready and _is_at_rest(vm) for vm in self.vms()) else None

        return self.lab.until(settled, WAIT_S, "the cluster to settle")

    def shuffle(self) -> list[str]:
        """Undo the last state, and make a new one. Return its description."""
        lab, random = self.lab, self.random
        labs.start(lab.plan, *(node for node in lab.plan.nodes if not lab.is_on(node.name)))
        for name in lab.names:
            lab.run(name, "rm", "-f", UNFIT)
        for node in self.settle()["nodes"]:
            if node["suspended"]:
                self.order("resume", node["name"])
        for name in random.sample(lab.names, 2):
            self.order("priority", name, str(random.randrange(1, 200)))
        master = self.name(self.settle()["mastership"]["master"])
        for vm in random.sample(self.vms(), 2):
            self.order("vm", "move", vm["name"], random.choice((master, master, *lab.names)))
        standbys = random.sample([name for name in lab.names if name != master], 3)
        said = []
        if random.random() < 0.3:
            lab.kill(standbys[0])
            said.append(f"{standbys[0]} off")
            self.settle()
        if random.random() < 0.5:
            lab.run(standbys[1], "touch", UNFIT)
            barred = lambda: {one["name"]: one["barred"] for one in lab.snapshot(master)["nodes"]}  # noqa: E731
            lab.until(lambda: barred()[standbys[1]] == "check-failed", WAIT_S, "node_check to fail")
            said.append(f"{standbys[1]} fails its check")
        if random.random() < 0.5 and self.order("suspend", standbys[2]):
            said.append(f"{standbys[2]} suspended")
        return said

    def name(self, nodeid: int) -> str:
        return next(node.name for node in self.lab.plan.nodes if node.nodeid == nodeid)

    def forecast(self, victim: str) -> Result:
        """Ask a random node, without root."""
        nobody = ("setpriv", "--reuid=65534", "--regid=coroctl", "--clear-groups")
        found = json.loads(
            self.lab.run(self.random.choice(self.on()), *nobody, "coroctl", "what-if", "--lose", victim, "--json")
        )
        places = {move["name"]: move["target"] for move in found["moves"]}
        last_s = max((move["after_s"] or 0 for move in found["moves"]), default=0)
        return Result(found["service"]["after"], found["service"]["downtime_s"] or 0, places, last_s)

    def lose(self, victim: str) -> Result:
        """Power the node off, and read from the other nodes' events what has happened when."""
        names = [vm["name"] for vm in self.vms() if self.name(vm["node"]) == victim]
        begin = time.time()
        self.lab.kill(victim)
        with suppress(LabError):
            self.settle()
        records = [
            record
            for name in self.on()
            for lines in [self.lab.run(name, "coroctl", "events", "--json", f"--since={begin:.6f}").splitlines()]
            for record in records_of(self.lab.plan.node(name).nodeid, lines)
        ]
        added = [one.at for one in records if one.event == "step" and one.text("step") == Step.ADD_ADDRESS.value]
        started = {one.text("machine"): one for one in records if one.event == "machine-started"}
        places = {name: started[name].node if name in started else None for name in names}
        last = max((one.at for one in started.values()), default=begin)
        master = self.lab.snapshot(self.on()[0])["mastership"]["master"]
        return Result(master, max(added, default=begin) - begin, places, last - begin)

    def row(self) -> tuple[str, ...]:
        said = self.shuffle()
        told = self.settle()
        master = self.name(told["mastership"]["master"])
        owners = sorted({self.name(vm["node"]) for vm in self.vms()})
        victim = master if self.random.random() < 0.7 else self.random.choice(owners)
        expected, real = self.forecast(victim), self.lose(victim)
        times = ((expected.downtime_s, real.downtime_s), (expected.vms_s, real.vms_s))
        wrong = ["master"] * (expected.master != real.master) + ["places"] * (expected.places != real.places)
        wrong += ["time"] * any(abs(one - other) > TOLERANCE * other for one, other in times)
        downtime, last_vm = (f"{one:.2f} s, {other:.2f} s" if one or other else "-" for one, other in times)
        return (
            ", ".join((f"priorities {' '.join(str(one['prio']) for one in told['nodes'])}", *said)),
            f"{victim}{' (master)' * (victim == master)}",
            f"{expected.master}, {real.master}",
            downtime,
            f"{sum(expected.places.get(name) == node for name, node in real.places.items())} of {len(real.places)}",
            last_vm,
            f"no: {', '.join(wrong)}" if wrong else "yes",
        )


def trials(rounds: int, seed: int) -> Iterator[tuple[str, ...]]:
    name = f"forecast{os.getpid()}"
    wanted = Wanted(name, nodes=5, token_ms=1000, listener=True, vms=1, fencing="agent", adopt=True)
    try:
        trial = Trial(Lab(labs.up(wanted, owner=this_process())), Random(seed))  # noqa: S311
        trial.set_up()
        for _ in range(rounds):
            try:
                row = trial.row()
            except LabError as error:
                row = (f"the lab has failed: {error}", *["-"] * (len(HEAD) - 1))
            print(*row, f"load {os.getloadavg()[0]:.1f}", sep=" | ", file=sys.stderr, flush=True)
            yield row
    finally:
        labs.down(name)


def table(rounds: int = 15, seed: int = 1) -> list[tuple[str, ...]]:
    return list(trials(rounds, seed))
