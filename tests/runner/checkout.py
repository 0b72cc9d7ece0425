"""What the runner knows of the checkout: the inputs of a test file, and the files that have changed lately."""

from __future__ import annotations

import hashlib
import os
import re
import subprocess
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path

_COMMITS = 50
"""Older commits are no part of the change."""
_MODULE = re.compile(r"(?m)^ *(?:from (tests[\w.]*) import (\([^)]*\)|.*)|import (tests[\w.]*))")
_PATH = re.compile(r"[\w/-]+\.(?:md|py)\b")


def is_test_file(name: str) -> bool:
    """The files in tests/on_node do not count: other tests run them, so they are helpers."""
    return bool(re.fullmatch(r"tests/(?!on_node/)(.*/)?test_[^/]*\.py", name))


def _is_document(name: str) -> bool:
    return name.endswith(".md") or name.startswith(("screenshots/", "packaging/man/"))


class Checkout:
    """The files that git tracks or would add, as they are when the object is made."""

    def __init__(self, top: Path) -> None:
        self._top = top
        names = self._git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
        self._in_git = bool(names)
        names = names or [str(path.relative_to(top)) for path in top.glob("tests/**/*.py")]
        self._contents = {name: (top / name).read_bytes() for name in sorted(names) if (top / name).is_file()}
        self.test_files = [name for name in self._contents if is_test_file(name)]

    def text(self, name: str) -> str:
        return self._contents[name].decode(errors="replace")

    def inputs(self) -> dict[str, str]:
        """Return for each test file a digest of all that can change the outcome of its tests.

        That is every file but the documents and the test files, and of those the ones that it uses. Without git, the
        files are not known, and no digest comes twice.
        """
        common = self._digest({name for name in self._contents if not is_test_file(name) and not _is_document(name)})
        salt = "" if self._in_git else str(time.time_ns())
        references = {name: self._references(name) for name in self._contents if re.fullmatch(r"tests/.*\.py", name)}
        digests = {}
        for test_file in self.test_files:
            used, new = set(), {test_file}
            while new:
                used |= new
                new = {reference for name in new for reference in references.get(name, ())} - used
            digests[test_file] = common + self._digest(used) + salt
        return digests

    def changes(self) -> list[list[str]]:
        """Return the files that are not committed, and then those of each recent commit, the newest first."""
        edited = self._git("diff", "-z", "--name-only", "--no-renames", "HEAD")
        new = self._git("ls-files", "-z", "--others", "--exclude-standard")
        commits = self._git("log", "-z", f"-{_COMMITS}", "--no-merges", "--format=%H")
        files_of = ("diff-tree", "-r", "-z", "--name-only", "--no-commit-id")
        return [edited + new, *(self._git(*files_of, commit) for commit in commits)]

    def _references(self, name: str) -> set[str]:
        """Return the modules in tests/ that a file imports, and the files that a test file names by their path."""
        text = self.text(name)
        modules = set()
        for package, members, plain in _MODULE.findall(text):
            modules |= {plain or package, *(f"{package}.{member}" for member in re.findall(r"\w+", members))}
        paths = _PATH.findall(text) if is_test_file(name) else []
        return {*paths, *(f"{module.replace('.', '/')}.py" for module in modules)} & self._contents.keys()

    def _digest(self, names: set[str]) -> str:
        digest = hashlib.sha256()
        for name in sorted(names):
            digest.update(os.fsencode(f"{name}\0{len(self._contents[name])}\0") + self._contents[name])
        return digest.hexdigest()[:12]

    def _git(self, *words: str) -> list[str]:
        """Return the fields that git prints; none outside a repository."""
        command = ["git", "-c", f"safe.directory={self._top}", *words]  # The runner is root, the checkout a user's.
        if not (self._top / ".git").exists():
            return []
        try:
            answer = subprocess.run(command, cwd=self._top, capture_output=True, check=False)
        except FileNotFoundError:
            return []
        return [] if answer.returncode else [os.fsdecode(field) for field in answer.stdout.split(b"\0") if field]
