"""The bindings to corosync under the names of release 0.1, kept for other programs (docs/reference/compatibility.md).

New programs use `pycorosync`. The modules here are second instances of its modules, which differ in one thing: they
raise the exceptions of `.errors`, which are subclasses of `CoroctlError`.
"""

from __future__ import annotations

from importlib.util import find_spec
from typing import Any


def _instantiate(namespace: dict[str, Any]) -> None:
    """Run the code of pycorosync's module of the same name. Its imports are relative, so they stay in this package."""
    name = namespace["__name__"].replace(__name__, "pycorosync")
    spec: Any = find_spec(name)
    exec(spec.loader.get_code(name), namespace)  # noqa: S102
