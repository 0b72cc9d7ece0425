"""Debian's fence_ipmilan fences a node of a lab, through simulated BMCs that are wired to the power switch."""

from __future__ import annotations

import json
from pathlib import PurePath
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from tests import bmc_simulator
from tests.safety import must_hold

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FENCE_CONF = "/etc/corolistener/fence.conf"
PORT = 6230


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, fencing="agent")


def install_bmcs(cluster: Cluster, on: str) -> None:
    """Start a BMC for every node, and name them in the node's fence_conf."""
    script, sections = ["set -e"], ""
    for name in cluster.lab.names:
        folder, port = PurePath(f"/root/bmc-{name}"), PORT + cluster.nodeid(name)
        script.append(f"mkdir {folder}")
        switch = f"/usr/sbin/fence_coroctl -n {name} -o"
        for file, text in bmc_simulator.files(folder, port, f"{switch} status", f"{switch} off").items():
            script.append(f"cat >{folder}/{file} <<'END'\n{text}END\nchmod 700 {folder}/{file}")
        script.append(f"systemd-run --quiet {' '.join(bmc_simulator.command(folder))}")
        sections += f"[{name}]\n{bmc_simulator.section(port)}"
    cluster.shell(on, "\n".join((*script, f"cat >{FENCE_CONF} <<'END'\n{sections}END")))


def test_a_master_that_is_cut_off_is_fenced_and_shown_as_fenced(cluster: Cluster) -> None:
    cluster.edit(lambda text: text.replace("fencing: agent", "fencing: agent\n    takeover_waits: fence"))
    lab, master = cluster.lab, cluster.settle()
    following = cluster.best(without=master)
    [third] = set(lab.names) - {master, following}
    install_bmcs(cluster, following)
    lab.until(lambda: lab.ask(following, "coroctl", "fence", "test").returncode == 0, 60, "the BMCs to answer")

    cluster.shell(third, f"printf '[{master}]\\nagent = fence_dummy\\nstatus_file = /root/unused\\n' >{FENCE_CONF}")
    wrong = lab.ask(third, "coroctl", "fence", "test", master)
    assert (wrong.returncode, "wrong outlet" in wrong.stdout) == (1, True)

    lab.isolate(master)
    cluster.checker.wait_answer(following)
    must_hold(not lab.is_on(master), f"{following} serves, although {master} still has power")
    cluster.checker.prove(cluster.wait_line(following, "fenced"))

    def shown(on: str) -> bool:
        return any(one["fenced_at"] for one in lab.snapshot(on).get("nodes", ()))

    lab.until(lambda: shown(following) and shown(third), 60, f"{master} to be shown as fenced")

    def advised() -> bool:
        verdict = json.loads(lab.ask(third, "coroctl", "status", "--json").stdout)["verdict"]
        print(verdict)
        return f"{master} was fenced at " in verdict["reason"] and verdict["next"]["text"] == f"power on {master}"

    lab.until(advised, 60, f"the advice to power on {master}")
    cluster.finish(answered=(master, following))
