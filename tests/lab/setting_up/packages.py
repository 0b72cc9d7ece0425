"""Provides what bare hosts install: an apt repository, and this checkout's .deb. The lab's cache keeps both."""

from __future__ import annotations

import hashlib
import re
import shutil
import tempfile
from pathlib import Path

from coroctl.lab import installation
from coroctl.lab.host.run import run

TOP = Path(__file__).parents[3]
OFFERED = (
    *("corosync", "python3-psutil", "python3-cryptography", "nginx", "curl", "keepalived"),
    *("postgresql", "postgresql-common", "?installed?name(^postgresql-[0-9]+$)"),
    # test_package_upgrade.py needs these files even if this host has their latest versions.
    *("libpq5", "?installed?name(^postgresql-client-[0-9]+$)"),
)
"""The repository has these packages, and whatever this host lacks for them."""
_BUILD_S = 900


def repository(offered: tuple[str, ...] = OFFERED, kind: str = "repository") -> Path:
    """Return the folder of an apt repository. Each `kind` has its own places in the cache."""
    digest = hashlib.sha256(repr(offered).encode() + Path("/var/lib/dpkg/status").read_bytes())
    return installation.cached(kind, digest.hexdigest()[:16], lambda folder: _download(offered, folder))


def list_purged(pattern: str) -> tuple[str, ...]:
    """Return what a purge of apt's pattern would remove from this host, including the packages that depend on it."""
    simulation = run(["apt-get", "purge", "--simulate", pattern], timeout_s=_BUILD_S)
    return tuple(sorted(re.findall(r"^Purg (\S+)", simulation, re.MULTILINE)))


def _download(offered: tuple[str, ...], folder: Path) -> None:
    (folder / "partial").mkdir(parents=True)
    options = ["-o", f"Dir::Cache::archives={folder}", "-o", "Debug::NoLocking=1", "--no-install-recommends"]
    run(["apt-get", "install", "-qq", "--download-only", "--reinstall", *options, *offered], timeout_s=_BUILD_S)
    with (folder / "Packages").open("w") as index:
        for downloaded in sorted(folder.glob("*.deb")):
            file = downloaded.rename(folder / downloaded.name.replace("%", "_"))  # The name becomes part of a URL.
            data = file.read_bytes()
            index.write(run(["dpkg-deb", "--field", str(file)]))
            index.write(f"Filename: ./{file.name}\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n\n")


def deb() -> Path:
    """Return the checkout's .deb, which is built first if the sources have changed."""
    inputs = installation.digest_of(TOP, with_sources=True).encode() + (TOP / "scripts/package").read_bytes()
    return next(installation.cached("deb", hashlib.sha256(inputs).hexdigest()[:16], _build).glob("*.deb"))


def _build(folder: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        checkout = copy_checkout(Path(scratch))
        run(["env", "DPKG_DEB_COMPRESSOR_TYPE=none", str(checkout / "scripts/package"), "deb"], timeout_s=_BUILD_S)
        shutil.move(checkout / "dist", folder)


def copy_checkout(folder: Path) -> Path:
    """Return a copy of this checkout within the folder. A build there leaves the developer's dist/ as it is."""
    copy = folder / "coroctl"
    shutil.copytree(TOP, copy, ignore=shutil.ignore_patterns(".git", ".venv", "dist", ".*_cache", "__pycache__"))
    (copy / ".venv").symlink_to(TOP / ".venv")
    return copy
