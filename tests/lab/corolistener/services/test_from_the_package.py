"""Each real service on a cluster that was set up as install.md says: from the .deb, with `coroctl init`."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

import pytest

from coroctl.conf.document import Document
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.services.catalog import SERVICES
from tests.checker.checker import Checker
from tests.lab.corolistener.cluster import Cluster, edit
from tests.lab.corolistener.services.rounds import write_through_faults
from tests.lab.installing import test_packages
from tests.lab.installing.test_packages import DEB, INSTALL_S, copy
from tests.lab.installing.test_setting_up import INIT, documented, lend_ssh, printed_steps, run

if TYPE_CHECKING:
    from pathlib import Path

    from coroctl.lab.services.catalog import Service
    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(1800)]

packages = test_packages.packages


def install(lab: Lab, package: Path) -> None:
    for name in lab.names:
        copy(package, lab, name)
        lab.run(name, *DEB.install.split(), f"/root/{package.name}", timeout_s=INSTALL_S)
        assert lab.run(name, "sh", "-c", "command -v coroctl") == "/usr/bin/coroctl\n"
        lend_ssh(lab, name)


def without_corolistener(text: str) -> str:
    document = Document.parse(text.encode())
    return document.remove_section(document.sections("corolistener")[0]).render().decode()


def initialise(lab: Lab, service: Service) -> None:
    """Type install.md's command with this cluster's values and a short lease, and then the commands that it prints."""
    command = documented(*INIT)
    values = {
        "virtual-ip": lab.plan.cloud_ip,
        "device": "eth0",
        "service": service.units,
        "service-port": service.port,
    }
    for option, value in values.items():
        command, found = re.subn(rf"--{option} \S+", f"--{option} {shlex.quote(str(value))}", command)
        assert found == 1
    printed = run(lab, f"{command} --fencing agent --lease-ms 2000 --yes")
    print(printed)
    assert service.mount_unit in printed
    run(lab, printed_steps(printed))
    for name in lab.names:
        # The nodes boot into a target of their own.
        assert lab.run(name, "systemctl", "is-enabled", "corolistener") == "enabled\n"
        lab.run(name, "systemctl", "add-wants", "coroctl-lab.target", "corolistener.service")
        lab.run(name, "sync", "-f", "/etc")


@pytest.mark.parametrize(
    ("name", "rounds"),
    [
        *(
            pytest.param(name, 1, marks=pytest.mark.long(piece="variants"))
            for name in ("mariadb", "postgresql", "container")
        ),
        *(
            pytest.param(name, 5, marks=pytest.mark.long(piece="repetitions"))
            for name in ("mariadb", "postgresql", "container")
        ),
    ],
)
def test_no_row_is_lost_in_faults_of_each_kind(
    packages: dict[str, Path], make_lab: MakeLab, name: str, rounds: int
) -> None:
    """It begins with the network cut that takes the carrier away; test_one_round.py has the other one."""
    lab = make_lab(Wanted(service=name, lose_unsynced=True))
    edit(lab, without_corolistener)
    install(lab, packages["deb"])
    with Checker(lab) as checker:
        # The service is in use already, on the node that the printed steps reach last.
        for unit in SERVICES[name].units.split():
            lab.run(lab.names[-1], "systemctl", "start", unit, timeout_s=120)
        initialise(lab, SERVICES[name])
        write_through_faults(Cluster(lab, checker), rounds, first_round=1)
