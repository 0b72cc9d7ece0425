"""Storages, locks and pvestatd."""

import os
import re
import time

import pytest

from coroctl.analysis.alarms import alarms, judge
from coroctl.analysis.workloads import find, state_of
from coroctl.cli.commands.check import CRITICAL, OK, WARNING
from coroctl.sources.managers.proxmox.reports import joined
from coroctl.sources.managers.proxmox.subsystems import with_other_views
from tests.sources.proxmox_reading import read, reports, run_script, sample
from tests.sources.test_manager_resources import checked

STALE = "wiki (vm:104) has a stale lock ({}): no task on n2 holds it"


@pytest.fixture
def pve():
    """wiki (vm:104) is on n2, without HA."""
    found = sample(5)
    found.reports_storages = True
    return found


def test_a_dead_storage_explains_the_forecast_and_marks_its_guests(tmp_path, pve):
    pve.used = {key: used for key, used in pve.used.items() if key[1] != "nas"}
    snapshot = read(pve.write(tmp_path))
    [alarm] = alarms(snapshot, time.time())
    assert alarm.text.startswith(
        "the storage nas is inactive on n1, n2 and n3: mail (vm:100), shop (vm:101) and 3 more"
    )
    assert (checked(snapshot)[0], judge(snapshot, [alarm]).next.opens) == (CRITICAL, "resources")
    wiki = find(snapshot.manager, "vm:104")
    assert (state_of(wiki), wiki.remarks) == ("no storage", "nas is inactive")


@pytest.mark.parametrize(("setting", "is_missed"), [("", True), ("\tdisable", False), ("\tnodes n9", False)])
def test_a_storage_without_disks_is_missed_only_where_it_is_enabled(tmp_path, pve, setting, is_missed):
    pve.files["storage.cfg"] += f"\nnfs: isos\n{setting}\n"
    pve.guests[104].more = "ide2: isos:iso/a.iso,media=cdrom\nunused0: isos:vm-104-disk-1"
    expected = (WARNING, ["the storage isos is inactive on n1, n2 and n3"]) if is_missed else (OK, [])
    assert checked(read(pve.write(tmp_path))) == expected


@pytest.mark.parametrize(
    ("kind", "percent", "is_full"), [("lvmthin", 97, True), ("lvmthin", 94, False), ("lvm", 100, False)]
)
def test_a_full_storage(tmp_path, pve, kind, percent, is_full):
    pve.files["storage.cfg"] = pve.files["storage.cfg"].replace("lvmthin", kind)
    pve.guests[104].storage, pve.used["n2", "local-lvm"] = "local-lvm", percent
    expected = ["the storage local-lvm is 97% full on n2: wiki (vm:104) has disks on it"]
    assert checked(read(pve.write(tmp_path)))[1] == expected * is_full


@pytest.mark.parametrize(
    ("lines", "expired", "nodes"),
    [("", False, "n1, n2 and n3"), ("", True, "n1, n2 and n3"), ("/n2/", False, "n2"), ("/(n2|101|104)", True, "n2")],
)
def test_a_hung_pvestatd_is_not_taken_for_a_dead_storage(tmp_path, pve, lines, expired, nodes):
    now = int(time.time())
    rrd = pve.write(tmp_path, now=now) / "etc/pve/.rrd"
    rrd.write_text(re.sub(f"(.*{lines}.*):{now}:", "" if expired else rf"\1:{now - 200}:", rrd.read_text()))
    snapshot = read(tmp_path)
    assert checked(snapshot) == (
        WARNING,
        [f"pvestatd is silent on {nodes}: the state of guests and storages is unknown"],
    )
    assert state_of(find(snapshot.manager, "vm:104")) == "unknown"


def locked(root, pve, lock, task, ended_s=None):
    pve.guests[104].more = f"lock: {lock}"
    if task is not None:
        (tasks := root / "var/log/pve/tasks").mkdir(parents=True)
        ending = "0" if ended_s is None else f"1 {int(time.time()) - ended_s:08X} error: interrupted"
        (tasks / "active").write_text(task and f"UPID:n2:000004D2:0000162E:65000000:{task}:root@pam: {ending}\n")
    return pve.write(root, "n2")


@pytest.mark.parametrize(
    ("lock", "task", "ended_s", "is_stale"),
    [
        ("backup", "vzdump:104", None, False),
        ("backup", "vzdump:", None, False),
        ("backup", "vzdump:104", 0, False),
        ("backup", "vzdump:104", 3600, True),
        ("backup", "vzdump:101", None, True),
        ("backup", None, None, False),
        ("snapshot", "vncproxy:104", None, True),
        ("snapshot", "", None, True),
        ("clone", "qmclone:101", None, False),
        ("suspended", "", None, False),
        ("migrate", "", None, False),
        ("disk", "", None, False),
    ],
)
def test_a_lock_is_stale_only_if_no_task_can_hold_it(tmp_path, pve, lock, task, ended_s, is_stale):
    snapshot = read(locked(tmp_path, pve, lock, task, ended_s))
    assert checked(snapshot)[1] == [STALE.format(lock)] * is_stale
    assert find(snapshot.manager, "vm:104").remarks == f"{'stale lock' if is_stale else 'locked'} ({lock})"


def test_only_the_view_of_its_own_node_shows_that_a_lock_is_stale(tmp_path, pve):
    os.utime(locked(tmp_path, pve, "migrate", "") / "etc/pve/nodes/n2/qemu-server/104.conf", (1, 1))
    own, other = read(tmp_path), read(pve.write(tmp_path, "n1"))
    assert checked(other) == (OK, [])
    both = other._replace(manager=with_other_views(other.manager, [own.manager]))
    assert checked(both) == (WARNING, [STALE.format("migrate")])


@pytest.mark.parametrize(("lock", "is_stale"), [("create", False), ("disk", True)])
def test_an_old_lock_without_a_task_may_be_that_of_an_import(tmp_path, pve, lock, is_stale):
    os.utime(locked(tmp_path, pve, lock, "") / "etc/pve/nodes/n2/qemu-server/104.conf", (1, 1))
    assert checked(read(tmp_path))[1] == [STALE.format(lock)] * is_stale


def test_a_long_migration_ends_between_two_reports(tmp_path, pve):
    pve.guests[104].node = "n1"
    os.utime(locked(tmp_path, pve, "migrate", "") / "etc/pve/nodes/n1/qemu-server/104.conf", (1, 1))
    earlier = reports(tmp_path)["configurations"]
    pve.guests[104].node = "n2"
    manager = joined(reports(pve.write(tmp_path, "n2")) | {"configurations": earlier}, None)
    assert find(manager, "vm:104").remarks == "locked (migrate)"


@pytest.mark.parametrize(("age_s", "is_silent"), [(0, False), (600, True)])
def test_pmxcfs_starts_without_the_reports_of_pvestatd(tmp_path, pve, age_s, is_silent):
    pve.files |= {".rrd": "", ".version": f'{{\n"starttime": {int(time.time()) - age_s},\n"clinfo": 5\n}}\n'}
    snapshot = read(pve.write(tmp_path))
    assert checked(snapshot)[0] == (WARNING if is_silent else OK)
    assert state_of(find(snapshot.manager, "vm:104")) == "unknown"


def test_secrets_snapshots_and_the_owners_of_tasks_stay_on_the_node(tmp_path, pve):
    pve.files["storage.cfg"] += "\tpassword hidden\n\toptions pass=hidden\n"
    pve.guests[101].more = "#hidden\ncipassword: hidden\nargs: -spice password=hidden\n\n[before]\nlock: hidden"
    locked(tmp_path, pve, "backup\ncipassword: hidden\nscsi1: iscsi://me%hidden@san/1", "vzdump:104")
    said = run_script(tmp_path, "guests").decode() + repr(read(tmp_path))
    assert ("104:lock: backup" in said, "hidden" in said, "root@pam" in said) == (True, False, False)
