"""The .deb and the .rpm of `make packages`: they install what `make install` does, take over from it, follow each other
while the cluster serves, and leave again.

The nodes are Debian, so the .rpm is installed without its dependencies.
"""

from __future__ import annotations

import gzip
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import pytest

from coroctl import __version__
from coroctl.lab import installation, lifecycle
from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import Wanted
from tests.checker.checker import Checker
from tests.lab.corolistener.cluster import CONF, Cluster
from tests.lab.installing.test_installation import DAEMON, FETCH, GUARD, LEAVING, MANAGER, WATCH, Served, settled
from tests.lab.lab import Lab
from tests.lab.setting_up.packages import copy_checkout
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="packages"), pytest.mark.timeout(1800)]

TOP = Path(__file__).parents[3]
NEWER = "99"
INSTALL_S = 600
"""A busy machine needs minutes to compile all modules."""
HAND_OVER_MS = 400
KEY = "sha256sum /etc/corolistener/authkey"
KEPT = {"/etc/corolistener", "/var/lib/corolistener", "/var/log/corolistener.log"}


class Kind(NamedTuple):
    """What an administrator types."""

    suffix: str
    install: str
    remove: str
    kept: set[str]
    """Beside key, state and log."""


CONFFILES = {"/etc/logrotate.d/coroctl", "/etc/needrestart/conf.d/coroctl.conf", "/etc/ufw/applications.d/coroctl"}
DEB = Kind("deb", "dpkg --force-depends -i", "dpkg -r coroctl", CONFFILES)
RPM = Kind("rpm", "rpm -U --force --nodeps", "rpm -e coroctl", set())


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The files by their suffix, built in a copy of this checkout: the developer's dist/ stays as it is."""
    copy = copy_checkout(tmp_path_factory.mktemp("build"))
    subprocess.run([copy / "scripts/package"], check=True, capture_output=True, timeout=1200)
    return {path.suffix[1:]: path for path in (copy / "dist").iterdir()}


def another_release(package: Path, folder: Path) -> Path:
    """The same package with a higher version, made in an empty folder."""
    tree = folder / "tree"
    subprocess.run(["dpkg-deb", "--raw-extract", package, tree], check=True)
    control, program = tree / "DEBIAN/control", tree / "usr/lib/python3/dist-packages/coroctl/__init__.py"
    control.write_text(re.sub("(?m)^Version: .*", f"Version: {NEWER}", control.read_text()))
    program.write_text(re.sub("(?m)^__version__ = .*", f'__version__ = "{NEWER}"', program.read_text()))
    made = folder / f"coroctl_{NEWER}_all.deb"
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Zgzip", "--build", tree, made], check=True, capture_output=True)
    return made


@pytest.fixture
def lab() -> Iterator[Lab]:
    name = f"p{os.getpid()}"
    wanted = Wanted(name=name, nodes=2, token_ms=1000, listener=True, lease_ms=4000)
    yield Lab(lifecycle.up(wanted, owner=this_process()))
    lifecycle.down(name)


def copy(file: Path, lab: Lab, name: str) -> None:
    """Into root's home on the node."""
    shutil.copy(file, f"/proc/{lab.init_pid(name)}/root/root")


def leftovers(master: Served) -> set[str]:
    """Everything below /usr and elsewhere that is ours."""
    below = master.ask("find", "/usr", "-xdev", "-name", "*coroctl*", "-o", "-name", "*corolistener*").split()
    notes = ("/var/lib/dpkg/", "/var/cache/man/")
    return {path for path in (*master.leftovers(), *below) if not path.startswith(notes)}


@pytest.mark.parametrize("kind", [DEB, RPM], ids=lambda kind: kind.suffix)
def test_a_package_takes_over_goes_on_and_goes(packages: dict[str, Path], lab: Lab, kind: Kind) -> None:
    master = lab.until(lambda: settled(lab), 60, "a master")
    package = packages[kind.suffix]
    copy(package, lab, master.name)
    install = ("sh", "-c", f"{kind.install} /root/{package.name} 2>&1")
    master.tell("sh", "-c", """echo 'exec = "/usr/bin/true"' >> /etc/corolistener/watch.toml""")
    master.tell("systemctl", "enable", "--now", WATCH)
    watcher = master.pid(WATCH)

    master.tell(*install, timeout_s=INSTALL_S)
    assert master.pid(WATCH) not in {watcher, ""}
    master.tell("test", "-e", f"/etc/systemd/system/multi-user.target.wants/{WATCH}")
    assert master.show(DAEMON, "FragmentPath").removeprefix("/usr") == f"/lib/systemd/system/{DAEMON}"
    assert master.tell("systemctl", "is-enabled", DAEMON) == "enabled\n"
    assert master.tell("sh", "-c", "command -v coroctl") == "/usr/bin/coroctl\n"
    assert "`coroctl help fencing`" in master.tell("/usr/bin/coroctl", "help")
    lab.until(lambda: settled(lab), 60, "the cluster to serve")

    before = master.pid(DAEMON)
    master.tell("sh", "-c", f"cp {CONF} /root/kept && echo 'totem {{' > {CONF}")
    assert "the one that runs goes on" in master.lab.ask(master.name, *install, timeout_s=INSTALL_S).stdout
    assert master.pid(DAEMON) == before
    master.tell("sh", "-c", f"cat /root/kept > {CONF}")
    master.tell(*install, timeout_s=INSTALL_S)
    assert master.pid(DAEMON) not in {before, ""}

    master.tell(*kind.remove.split(), timeout_s=INSTALL_S)
    must_hold(not master.has_address(), "the address has outlived the daemon")
    assert "corolistener" not in master.tell("nft", "list", "tables")
    assert master.show(DAEMON, "LoadState") == "not-found"
    assert not master.pid(WATCH)
    assert leftovers(master) == KEPT | kind.kept
    copy(packages["pyz"], lab, master.name)  # which needs nothing installed
    assert "node list" in master.tell("/usr/bin/python3", "/root/coroctl.pyz", "-l")
    master.tell("systemctl", "start", MANAGER)  # it is the administrator's again
    if kind is DEB:
        master.tell("dpkg", "-P", "coroctl")
        assert leftovers(master) == set()


def test_the_packages_install_what_make_install_does(packages: dict[str, Path], tmp_path: Path) -> None:
    """The same program, the same units under the same names, and every other file, wherever a distribution wants it."""
    subprocess.run(["dpkg-deb", "--extract", packages["deb"], tmp_path], check=True)
    [made, _] = installation.layers()
    [modules] = made.glob("opt/coroctl/lib/python3.*/site-packages")
    packaged = tmp_path / "usr/lib/python3/dist-packages"
    assert sources(modules) == sources(packaged)

    for unit in (DAEMON, GUARD, FETCH, LEAVING, WATCH):
        assert (made / "usr/local/lib/systemd/system" / unit).is_file()
        assert (tmp_path / "usr/lib/systemd/system" / unit).is_file()
    here = {
        installation.PYTHON: "/usr/bin/python3",
        "/usr/local/share/coroctl": "/usr/share/coroctl",
        f"/{modules.relative_to(made)}": f"/{packaged.relative_to(tmp_path)}",
    }
    ours = {*made.glob("usr/local/*/**/*"), *made.glob("etc/**/*")}
    assert texts(ours, {**here, "/usr/local/bin": "/usr/bin"}) <= texts(set(tmp_path.rglob("*")), {})


def sources(folder: Path) -> dict[str, bytes]:
    """coroctl's own modules and data."""
    own = (path for name in ("coroctl", "coroctl_widgets", "pycorosync") for path in (folder / name).rglob("*.*"))
    files = {str(path.relative_to(folder)): path for path in own if path.is_file() and path.suffix != ".pyc"}
    return {name: path.read_bytes() for name, path in files.items() if not name.startswith("coroctl/libraries/")}


def texts(paths: Iterable[Path], other_places: dict[str, str]) -> set[str]:
    """What the files say, with other places in them."""
    found = set()
    for path in paths:
        if path.is_file() and path.parent.name != "bin":
            text = (gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()).decode()
            for place, other in other_places.items():
                text = text.replace(place, other)
            found.add(text)
    return found


def test_releases_follow_each_other_while_the_cluster_serves(packages: dict[str, Path], tmp_path: Path) -> None:
    """Node after node, the master last, as docs/guide/install.md says: to the package, to a newer one, and back."""
    older, newer = packages["deb"], another_release(packages["deb"], tmp_path)
    name = f"u{os.getpid()}"
    lab = Lab(lifecycle.up(Wanted(name=name, token_ms=1000, listener=True), owner=this_process()))
    try:
        with Checker(lab) as checker:
            cluster = Cluster(lab, checker)
            cluster.make_whole()
            for package, version in ((older, __version__), (newer, NEWER), (older, __version__)):
                install_everywhere(cluster, package, version)
    finally:
        lifecycle.down(name)


def install_everywhere(cluster: Cluster, package: Path, version: str) -> None:
    cluster.wait_hold_offs()
    cluster.checker.mark()
    master, marks, leases = cluster.settle(), cluster.marks(), cluster.leases()
    keys = {cluster.shell(name, KEY) for name in cluster.lab.names}
    for name in sorted(cluster.lab.names, key=lambda name: name == master):
        before = cluster.main_pid(name, "corolistener")
        copy(package, cluster.lab, name)
        cluster.lab.run(name, "dpkg", "--force-depends", "--install", f"/root/{package.name}", timeout_s=INSTALL_S)
        assert cluster.lab.run(name, "coroctl", "--version") == f"coroctl {version}\n"
        cluster.checker.prove(f"corolistener on {name} was {before}, is {cluster.main_pid(name, 'corolistener')}")
        cluster.settle()
        cluster.wait_hold_offs()
    assert {cluster.shell(name, KEY) for name in cluster.lab.names} == keys
    assert not [line for name in cluster.lab.names for line in cluster.lines(name, "state-lost", since=marks)]
    assert cluster.leases() - leases <= 1
    cluster.finish(silence_ms=HAND_OVER_MS)
