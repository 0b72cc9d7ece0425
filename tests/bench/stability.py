"""``python -m tests.bench.stability LEASE_MS ...``: does a lease of that length hold on real nodes under load?

Each length gets a lab of three nodes. Four busy processes run for each core, every node loses 5 % of the datagrams that
its corolistener should get, and every daemon collects all its garbage every ten seconds. Nothing fails, so each new
lease is a needless failover. ``python -m coroctl.sim stability`` asks the simulator the same question.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import time
from contextlib import ExitStack

from coroctl.conf.schema import PRIVILEGED_PORT
from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import Wanted
from tests.checker import terms
from tests.lab.lab import Lab

BUSY_PER_CORE = 4
BUSY = """
import sys, time
end = time.monotonic() + float(sys.argv[1])
while time.monotonic() < end:
    pass
"""
DISTURB = f"""
cd /opt/coroctl/lib/python3*/site-packages
echo 'import collect_garbage' > collect_garbage.pth
cat > collect_garbage.py <<END
import gc, threading
def collect():
    while not threading.Event().wait(10):
        gc.collect()
threading.Thread(target=collect, daemon=True).start()
END
systemctl restart corolistener
nft -f - <<END
table inet loss {{
    chain input {{ type filter hook input priority 0; udp dport {PRIVILEGED_PORT} numgen random mod 100 < 5 drop; }}
}}
END
"""
"""corosync loses no packets: on shared cores it would drop members, and a node without quorum must not be master."""


def main() -> int:
    """Print the needless failovers for each length of the lease. Return 1 if there was any."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.stability")
    parser.add_argument("lease_ms", type=int, nargs="+", help="heartbeat_ms is a fifth of it, and at most 200")
    parser.add_argument("--minutes", type=float, default=60)
    args = parser.parse_args()
    with ExitStack() as stack:
        running = {lease_ms: disturbed_lab(stack, lease_ms) for lease_ms in args.lease_ms}
        before = {lease_ms: leases(lab) for lease_ms, lab in running.items()}
        minutes = keep_cores_busy(args.minutes * 60) / 60
        moves = {lease_ms: leases(lab) - before[lease_ms] for lease_ms, lab in running.items()}
        for lease_ms, lab in running.items():
            wait_master(lab)  # A cluster that has lost its master for good has no new leases either.
            print(f"lease_ms {lease_ms}: {moves[lease_ms]} needless failovers in {minutes:.0f} minutes")
    return 1 if any(moves.values()) else 0


def disturbed_lab(stack: ExitStack, lease_ms: int) -> Lab:
    """Return a lab that has a master, loses datagrams and collects garbage. It ends with `stack`."""
    name = f"s{os.getpid()}-{lease_ms}"
    wanted = Wanted(name=name, listener=True, lease_ms=lease_ms, heartbeat_ms=min(200, lease_ms // 5))
    lab = Lab(labs.up(wanted, owner=this_process()))
    stack.callback(labs.down, name)
    for node in lab.names:
        lab.run(node, "sh", "-ec", DISTURB, timeout_s=90)
        wait_master(lab)
    return lab


def wait_master(lab: Lab) -> None:
    """Wait until all nodes are eligible and the master has the highest priority: then no hand-over is still to come."""

    def settled() -> bool:
        nodes = lab.snapshot(lab.names[0])["nodes"]
        eligible = bool(nodes) and all(node["may_be"] == "master" for node in nodes)
        return eligible and max(nodes, key=lambda node: node["prio"])["role"] == "master"

    lab.until(settled, 90, "a master that stays")


def leases(lab: Lab) -> int:
    return len([lease for node in lab.names for lease in terms.leases(lab.log(node))])


def keep_cores_busy(seconds: float, per_core: int = BUSY_PER_CORE) -> float:
    """Return for how many seconds the busy processes have really run."""
    began = time.monotonic()
    command = (sys.executable, "-c", BUSY, str(seconds))
    # Each has a session of its own: the kernel's autogroups would give all of one session the share of one process.
    busy = [subprocess.Popen(command, start_new_session=True) for _ in range(per_core * (os.cpu_count() or 1))]
    try:
        for process in busy:
            process.wait()
    finally:
        for process in busy:
            process.kill()
            process.wait()
    return time.monotonic() - began


if __name__ == "__main__":
    sys.exit(main())
