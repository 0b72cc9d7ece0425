"""What ``coroctl explain`` costs on a long log: ``python -m tests.bench.explain [LINES]``. It needs no cluster."""

from __future__ import annotations

import resource
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.bench.log import Row

SAMPLES = Path(__file__).parents[1] / "sources/log_lines.txt"
OTHERS = (
    "sshd[{0}]: Accepted publickey for root from 10.0.0.7 port {0} ssh2: ED25519 SHA256:b3BlbnNzaC1rZXk{0}",
    "systemd[1]: Started session-{0}.scope - Session {0} of User root.",
    "CRON[{0}]: pam_unix(cron:session): session closed for user root",
    "kernel: vmbr0: port 2(tap{0}i0) entered forwarding state",
    "pvedaemon[{0}]: <root@pam> successful auth for user 'monitor@pve'",
    "pacemaker-attrd[{0}]:  notice: Setting pingd[node1] in instance_attributes: {0} -> 1000",
    "postfix/qmgr[{0}]: 4F{0}: from=<root@node1.example.org>, size={0}, nrcpt=1 (queue active)",
)
"""Messages that are not known. The number makes each line unlike the others."""


def table(count: int = 1_000_000) -> list[Row]:
    """Return the rows that `tests.bench` prints."""
    return [
        Row(f"`explain` of {count:,} lines, {what} known: CPU", f"{_cpu_s(count, every):.1f} s")
        for what, every in (("one in 100", 100), ("all", 1))
    ]


def _cpu_s(count: int, every: int) -> float:
    known = [line for line in SAMPLES.read_text(encoding="utf-8").splitlines() if line.startswith("Dec")]
    with tempfile.TemporaryFile("w+", dir="/var/tmp") as log:
        for number in range(count):
            other = f"Dec 17 17:09:{number % 60:02} node1 {OTHERS[number % len(OTHERS)].format(number)}"
            print(other if number % every else known[number // every % len(known)], file=log)
        log.seek(0)
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run([sys.executable, "-m", "coroctl", "explain"], stdin=log, stdout=subprocess.DEVNULL, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


if __name__ == "__main__":
    for row in table(*map(int, sys.argv[1:])):
        print(f"| {' | '.join(row)} |")
