"""Puts the manual and the simulator's schedules into the wheel, and fits the README's links to a package index.

Links lead to the repository. Its public address stands only in pyproject.toml, as `Repository` in [project.urls].
Until it is there, pictures are left out, and links are plain text.
"""

from __future__ import annotations

import re
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

_LINK = re.compile(r"(?P<picture>!?)\[(?P<text>[^]]*)\]\((?!https?:|#)(?P<path>[^)]+)\)")
_SIMULATOR = re.compile(r"\bfrom tests\.(?=schedules|simulator)")


def description(readme: str, repository: str) -> str:
    """Return the README with absolute links, or with none if the repository's address is empty."""

    def link(found: re.Match[str]) -> str:
        picture, text, path = found.group("picture", "text", "path")
        if not repository:
            return "" if picture else text
        return f"{picture}[{text}]({repository}/{'raw' if picture else 'blob'}/HEAD/{path})"

    return _LINK.sub(link, readme)


def links(repository: str) -> dict[str, str]:
    """Return what an index shows beside the description."""
    return {
        "Documentation": f"{repository}/tree/HEAD/docs",
        "Changelog": f"{repository}/blob/HEAD/CHANGELOG.md",
        "Issues": f"{repository}/issues",
        "Repository": repository,
    }


class Description(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        """Set the long description, and complete the links."""
        readme = (Path(self.root) / "README.md").read_text(encoding="utf-8")
        repository = metadata.get("urls", {}).get("Repository", "").rstrip("/")
        metadata["readme"] = {"content-type": "text/markdown", "text": description(readme, repository)}
        if repository:
            metadata["urls"] = links(repository) | metadata["urls"]


class Bundle(BuildHookInterface):
    """Copies docs/ to coroctl/docs, and what ``python -m coroctl.sim`` needs from tests/ to `coroctl.sim.bundled`.

    An editable installation reads both in the checkout.
    """

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._folder = TemporaryDirectory()
        if version == "editable":
            return
        for page in (file for file in Path(self.root, "docs").rglob("*") if file.suffix in {".md", ".pml"}):
            build_data["force_include"][str(page)] = f"coroctl/{page.relative_to(self.root)}"
        tests, copies = Path(self.root, "tests"), Path(self._folder.name)
        files = [*tests.glob("schedules/**/*.py"), *tests.glob("simulator/**/*.py")]
        if not files:
            return
        (copies / "__init__.py").touch()
        for file in files:
            copy = copies / file.relative_to(tests)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(_SIMULATOR.sub("from coroctl.sim.bundled.", file.read_text("utf-8")), "utf-8")
        build_data["force_include"][str(copies)] = "coroctl/sim/bundled"

    def finalize(self, *_: object) -> None:
        self._folder.cleanup()
