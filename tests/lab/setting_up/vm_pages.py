"""Types the commands of the guides to VMs and to the cluster's shutdown into a lab, and judges them from outside."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

from coroctl.control.change import EXIT_UNKNOWN
from coroctl.lab import manager_stub
from coroctl.lab.host.run import until
from coroctl.lab.vms import vms
from tests.checker.writes import counted
from tests.lab.recipes.page import wait_check
from tests.lab.setting_up.packages import TOP

if TYPE_CHECKING:
    from collections.abc import Iterable

    from tests.lab.lab import Lab

WAIT_S = 120
_ASKING = ("coroctl vm ", "coroctl conf set ", "coroctl suspend ", "coroctl resume ")
_SERVICE_LOG = "service.log"
_RECORDING = f"""\
[Service]
ExecStartPre=/bin/sh -c 'echo start %H >> {vms.SHARED}/{_SERVICE_LOG}'
# A clean stop takes a while. systemd skips this line for a service that was killed.
ExecStop=-/bin/sh -c 'sleep 2 && kill -0 $MAINPID && echo stop %H >> {vms.SHARED}/{_SERVICE_LOG}'
"""


def commands(page: str, heading: str) -> list[str]:
    """Return the commands between a heading and the next one. Callers unpack them, so a new one fails the test."""
    text = (TOP / f"docs/guide/{page}.md").read_text()
    [section] = re.findall(rf"(?ms)^#+ {heading}\n(.*?)(?=^#|\Z)", text)
    return re.findall(r"(?m)^    (\S.*)$", section)


def type_on(lab: Lab, node: str, *lines: str) -> str:
    """Run each command, answer its question with yes, and return what the last one has printed."""
    for line in lines:
        done = lab.ask(node, "sh", "-c", f"{line} --yes" if line.startswith(_ASKING) else line, timeout_s=WAIT_S)
        print(f"{node}# {line}\n{done.stdout}{done.stderr}", flush=True)
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout


def write(lab: Lab, node: str, path: str, text: str) -> None:
    lab.run(node, "sh", "-ec", f"mkdir -p $(dirname {path}); printf %s {shlex.quote(text)} > {path}")


def running_on(lab: Lab, name: str, among: Iterable[str] = ()) -> str:
    """Wait until the guest counts on one of these hosts, or on any, and return that host."""
    files = {host: vms.writes(lab.plan, lab.plan.node(host)) / name for host in among or hosts_of(lab)}
    before = {host: counted(file) for host, file in files.items()}

    def counting() -> str | None:
        return next((host for host, file in files.items() if counted(file) not in (0, before[host])), None)

    return until(counting, WAIT_S, f"{name} to run on {' or '.join(files)}")


def hosts_of(lab: Lab) -> list[str]:
    return [host.name for host in lab.plan.hosts]


def endings(lab: Lab, name: str, host: str) -> list[bool]:
    return vms.endings(lab.plan, lab.plan.node(host), name)


def record_service(lab: Lab) -> None:
    """Have the lab's service log its starts and its clean stops from now on."""
    for host in hosts_of(lab):
        write(lab, host, f"/etc/systemd/system/{manager_stub.UNIT}.d/recording.conf", _RECORDING)
        lab.run(host, "systemctl", "daemon-reload")
    (vms.folder(lab.plan) / _SERVICE_LOG).touch()


def service_log(lab: Lab) -> list[str]:
    return (vms.folder(lab.plan) / _SERVICE_LOG).read_text().splitlines()


def master_of(lab: Lab) -> str:
    def master() -> str | None:
        roles = lab.roles("node1")
        return next((node.name for node in lab.plan.nodes if roles.get(node.nodeid) == "M"), None)

    return lab.until(master, WAIT_S, "a master")


def wait_off(lab: Lab, *nodes: str) -> None:
    until(lambda: not any(map(lab.is_on, nodes)), WAIT_S, f"{', '.join(nodes)} to power off")


def repeat_until_accepted(lab: Lab, line: str) -> None:
    """The runbook says when the first change after a boot is refused, and when its outcome is unknown."""

    def is_accepted() -> bool:
        done = lab.ask("node1", *line.split(), "--yes", timeout_s=WAIT_S)
        print(f"node1# {line}\n{done.stdout}{done.stderr}", flush=True)
        return done.returncode in (0, EXIT_UNKNOWN)

    until(is_accepted, WAIT_S, f"{line} to be accepted", every_s=1)


def switch_off_and_on(lab: Lab, guests: Iterable[str]) -> None:
    """Follow the runbook with these running guests and a recorded service; neither may be killed or started twice."""
    stop, suspend_standby, suspend_master, poweroff = commands("shutdown", "Switching off")
    listing, resume_master, resume_standby, start, check = commands("shutdown", "Switching on")
    master = master_of(lab)
    standbys = [host for host in hosts_of(lab) if host != master]
    places = {name: running_on(lab, name) for name in guests}
    boots = {name: endings(lab, name, host)[:-1] for name, host in places.items()}
    logged = service_log(lab)

    type_on(lab, "node1", stop, *(suspend_standby.replace("STANDBY", host) for host in standbys))
    type_on(lab, "node1", suspend_master.replace("MASTER", master))
    for node in (*(node for node in lab.names if node != master), master):  # The master is the one to lose quorum.
        lab.ask(node, *poweroff.split())
        wait_off(lab, node)
    assert service_log(lab) == [*logged, f"stop {master}"]
    for name, host in places.items():
        assert endings(lab, name, host) == [*boots[name], True], name

    for node in reversed(lab.names):
        lab.start(node)
    lab.until(lambda: lab.ask("node1", *listing.split()).stdout.count("joined") == len(lab.names), WAIT_S, "all nodes")
    assert service_log(lab) == [*logged, f"stop {master}"]
    repeat_until_accepted(lab, resume_master.replace("MASTER", master))
    assert master_of(lab) == master
    type_on(lab, "node1", *(resume_standby.replace("STANDBY", host) for host in standbys), start)
    assert {name: running_on(lab, name) for name in places} == places
    for name, host in places.items():
        assert endings(lab, name, host) == [*boots[name], True, False], name
    assert service_log(lab) == [*logged, f"stop {master}", f"start {master}"]
    wait_ok(lab, check)


def wait_ok(lab: Lab, check: str) -> None:
    assert check == "coroctl check"
    wait_check(lab, "node1", 0)
