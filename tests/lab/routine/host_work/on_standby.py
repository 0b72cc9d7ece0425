"""The work on the standby: changes to its copy of the service, and file systems that fill up."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.lab import node
from coroctl.lab.host.run import until
from tests.lab.routine.host_work import inventory, isolation
from tests.lab.routine.host_work.step import Step, make_script
from tests.lab.routine.web_site import MASTER, NEXT

if TYPE_CHECKING:
    from tests.lab.lab import Lab
    from tests.lab.routine.host_work.sites import Site

FOLDERS = ("/var/lib", "/var/log", "/run", "/tmp")

# The file is replaced, since a program that runs cannot be written to.
_APPEND = """
mkdir -p "/root/saved${1%/*}" "${1%/*}"
if [ -e "$1" ]; then cp -a "$1" "/root/saved$1"; cp -a "$1" /root/draft; fi
printf '\\n%s\\n' "$2" >> /root/draft
mv /root/draft "$1"
"""
_REMOVE = 'mkdir -p "/root/saved${1%/*}"; mv "$1" "/root/saved$1"\n'
_RESTORE = 'if [ -e "/root/saved$1" ]; then mv "/root/saved$1" "$1"; else rm "$1"; fi\n'
_HELPER = """\
[Unit]
PartOf={server}
[Service]
ExecStart=/bin/sleep infinity
[Install]
WantedBy={server}
"""
# Only what the node itself has written is copied. This host's /var/lib can have any size.
_MOUNT_AT_BOOT = """
cat > /etc/coroctl-lab-small <<END
replace() {
    folder=\\$1; shift
    mount -t tmpfs -o size=%d,mode=755 small /mnt
    (cd \\$folder; cp -a "\\$@" /mnt)
    mount --bind /mnt \\$folder
    umount /mnt
}
replace /var/lib $*
replace /var/log .
END
cat > /etc/systemd/system/coroctl-lab-small.service <<END
[Unit]
DefaultDependencies=no
Before=local-fs.target systemd-journal-flush.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -e /etc/coroctl-lab-small
END
systemctl add-wants coroctl-lab.target coroctl-lab-small.service
"""
# A running host cannot replace /run. It and /tmp are the node's own tmpfs already, and only need to shrink.
_SHRINK = 'mount -o remount,size=$(($(df --output=used -k "$1" | tail -n 1) + 16384))k --options-mode=ignore "$1"'
_FILL = 'head -c "$2" /dev/zero >> "$1/filler" || [ "$(df --output=avail -k "$1" | tail -n 1)" -eq 0 ]'


def plan_changes(lab: Lab, site: Site) -> list[Step]:
    """Return one change to each part of the master's service. They can all be made at the same time."""
    server = site.server
    append = partial(_plan_append, lab, site)
    unit_file = inventory.read_property(lab, MASTER, server, "FragmentPath")
    drop_in = f"/etc/systemd/system/{server}.d/locks.conf"
    steps = [
        append("unit file", unit_file, "[Service]\nLimitMSGQUEUE=7777", fact="pending messages"),
        append("drop-in", drop_in, "[Service]\nLimitLOCKS=7777", fact="file locks"),
        append("configuration", site.configuration, site.setting, fact="configuration"),
        _plan_member(lab, site),
    ]
    files = inventory.list_environment_files(lab, MASTER, server)
    steps += [append("environment file", file, "TZ=Asia/Tokyo", fact="environment") for file in files]
    steps += [append("program", path, "#", fact=path) for path in inventory.list_programs(lab, MASTER, server)]
    if site.disk:
        mount = append("mount options in", _find_mount_unit(lab, site), "[Mount]\nOptions=noatime", fact="mount")
        steps.append(mount._replace(word=Path(mount.word).name))
        for user, group in inventory.list_owners(lab, MASTER, site.disk):
            steps += [_plan_renumbering(lab, "user", user), _plan_renumbering(lab, "group", group)]
    return steps


def plan_breakage(lab: Lab, site: Site) -> Step:
    """Return a change after which the standby cannot serve at all."""
    if site.disk:
        unit = _find_mount_unit(lab, site)
        remove = make_script(lab, NEXT, _REMOVE + _apply(site), unit)
        restore = make_script(lab, NEXT, _RESTORE + _apply(site), unit)
        return Step(f"remove {unit}", remove, restore, word=Path(unit).name, fact="mount")
    spoil = make_script(lab, NEXT, f"{_APPEND}! systemctl restart {site.server}", site.configuration, "nonsense")
    restore = make_script(lab, NEXT, f"{_RESTORE}systemctl restart {site.server}", site.configuration)
    return Step(f"spoil {site.configuration}", spoil, restore, word="node_check", fact="configuration")


def plan_fillings(lab: Lab) -> list[Step]:
    """Give the standby a small file system for each of FOLDERS, and return a step that fills each.

    The standby reboots, so that no program still has files open on the former ones.
    """
    written = [path.name for path in lab.plan.node_folder(lab.plan.node(NEXT)).glob("upper/var/lib/*")]
    make_script(lab, NEXT, _MOUNT_AT_BOOT % isolation.SMALL_BYTES, *sorted({*written, "dpkg"}))()
    _reboot(lab, NEXT)
    for folder in FOLDERS:
        isolation.require_own_tmpfs(lab, NEXT, folder)
        make_script(lab, NEXT, _SHRINK, folder)()

    def fill(folder: str) -> None:
        isolation.require_small_file_system(lab, NEXT, folder)
        make_script(lab, NEXT, _FILL, folder, str(isolation.SMALL_BYTES))()

    def plan_filling(folder: str) -> Step:
        empty = make_script(lab, NEXT, 'rm "$1/filler"', folder)
        return Step(f"fill {folder}", partial(fill, folder), empty, word=folder, wears_off=True)  # Logs get rotated.

    return [plan_filling(folder) for folder in FOLDERS]


def _apply(site: Site) -> str:
    """Return the commands that put a change into effect. The series of changes must not hit the start limit."""
    return f"systemctl daemon-reload; systemctl reset-failed; systemctl try-restart {site.server}"


def _plan_append(lab: Lab, site: Site, what: str, file: str, text: str, *, fact: str) -> Step:
    change = make_script(lab, NEXT, _APPEND + _apply(site), file, text)
    restore = make_script(lab, NEXT, _RESTORE + _apply(site), file)
    return Step(f"change the {what} {file}", change, restore, word=file.removeprefix("/usr"), fact=fact)


def _plan_member(lab: Lab, site: Site) -> Step:
    unit = "indexer.service"
    file = f"/etc/systemd/system/{unit}"
    text = _HELPER.format(server=site.server)
    add = make_script(lab, NEXT, f"{_APPEND}systemctl enable {unit}; {_apply(site)}", file, text)
    remove = make_script(lab, NEXT, f"systemctl disable --now {unit}; {_RESTORE}{_apply(site)}", file)
    return Step(f"change the members by {unit}", add, remove, word=unit, fact="members")


def _plan_renumbering(lab: Lab, kind: str, name: str) -> Step:
    database, command = {"user": ("passwd", "usermod --uid"), "group": ("group", "groupmod --gid")}[kind]
    number = int(lab.run(NEXT, "getent", database, name).split(":")[2])
    change = make_script(lab, NEXT, f'{command} {number + 7777} "$1"', name)
    restore = make_script(lab, NEXT, f'{command} {number} "$1"', name)
    return Step(f"change the number of the {kind} {name}", change, restore, word=f"{kind}:{name}", fact=kind)


def _find_mount_unit(lab: Lab, site: Site) -> str:
    return inventory.read_property(lab, MASTER, site.disk, "FragmentPath")


def _reboot(lab: Lab, name: str) -> None:
    before = lab.init_pid(name)
    lab.run(name, "systemctl", "--no-block", "reboot")
    until(lambda: lab.init_pid(name) not in (None, before), 120, f"{name} to reboot")
    node.wait_booted(lab.plan, lab.plan.node(name))
