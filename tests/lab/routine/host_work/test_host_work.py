"""Whatever is restarted, reinstalled, changed or filled on a host: `check` says so, or a failover still works.

The list of the work comes from the hosts themselves. `judge` has the rule, and `exceptions` what it accepts.
"""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from tests.checker.checker import Checker
from tests.lab.marks import VARIANT
from tests.lab.routine.host_work import inventory, on_master, on_standby
from tests.lab.routine.host_work.exceptions import find_reason
from tests.lab.routine.host_work.judge import Judge
from tests.lab.routine.host_work.sites import NGINX, SAMBA
from tests.lab.routine.web_site import MASTER

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.needs("sshd", "apt-get", "cc")]
on_both_sites = pytest.mark.parametrize("site", [SAMBA, NGINX], ids=lambda site: site.name)


@contextmanager
def judged(lab, site):
    """Yield a judge, and fail at the end if it has a complaint that is not among the exceptions."""
    with Checker(lab) as checker, site.user(lab) as user:
        judge = Judge(site, checker, user)
        yield judge
    faults = []
    for complaint in judge.complaints:
        if reason := find_reason(site.name, complaint):
            print(f"accepted: {complaint}\n    {reason}")
        else:
            faults.append(str(complaint))
    assert not faults, "\n".join(faults)


@VARIANT
@on_both_sites
def test_every_restart_and_reinstall_on_the_master(make_lab, tmp_path, site):
    lab = site.set_up(make_lab, tmp_path)
    with judged(lab, site) as judge:
        units = inventory.list_running_units(lab, MASTER)
        packages = inventory.list_packages(lab, MASTER, units)
        assert {site.server, "corosync.service", "corolistener.service", "ufw.service"} <= set(units)
        assert {site.name, "corosync", "systemd", "ufw"} <= set(packages)
        for step in (*on_master.plan_restarts(lab, units), *on_master.plan_reinstalls(lab, site, packages)):
            judge.try_on_master(step)
        if site.disk:
            judge.try_on_master(on_master.plan_busy_disk(lab, site))
            judge.try_on_master(on_master.plan_dead_disk(lab, site))
        judge.cut_power("the work on the master")


@VARIANT
@on_both_sites
def test_every_change_and_full_disk_on_the_standby(make_lab, tmp_path, site):
    lab = site.set_up(make_lab, tmp_path)
    with judged(lab, site) as judge:
        judge.try_on_standby([on_standby.plan_breakage(lab, site)])
        judge.try_on_standby(on_standby.plan_changes(lab, site))
        judge.cut_power("the changes")
        fillings = on_standby.plan_fillings(lab)
        judge.begin()
        judge.try_on_standby(fillings)
        judge.cut_power("the fillings")


@pytest.mark.slow
def test_a_sample_of_the_work(make_lab, tmp_path):
    lab = SAMBA.set_up(make_lab, tmp_path)
    with judged(lab, SAMBA) as judge:
        for step in (*on_master.plan_reinstalls(lab, SAMBA, ["corosync"]), on_master.plan_busy_disk(lab, SAMBA)):
            judge.try_on_master(step)
        changes = on_standby.plan_changes(lab, SAMBA)
        judge.try_on_standby([step for step in changes if step.fact in ("configuration", "user")])
        judge.cut_power("the sample")
