"""Takes coroctl out of a working directory on one of the service's mounts.

corolistener never kills coroctl, so coroctl would keep the master from unmounting a shared disk there.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import argparse

UNITS = Path("/run/systemd/system")
DROP_IN = "50-corolistener.conf"
"""corolistener gives this to each member of the service. Any user can see it, without asking the daemon."""
_STAYING = frozenset({"explain", "fence", "init", "inventory", "keygen", "lab", "postgresql", "report", "why"})
"""These commands read or write files by relative names, and end soon."""


def leave_service_mount(command: str, args: argparse.Namespace) -> None:
    """Change to / if necessary, and make the paths in `args` absolute. Stay if another argument needs the directory."""
    if command in _STAYING or not _is_on_service_mount():
        return
    for key, value in vars(args).items():
        if isinstance(value, Path):
            setattr(args, key, value.absolute())
    if command == "conf" and not args.target.hosts and getattr(args, "file", None) not in (None, "-"):
        args.file = str(Path(args.file).absolute())
    # These would not find their file from elsewhere. If the role is to move, the preflight then names this process.
    texts = [getattr(args, key, None) for key in ("file", "before", "after", "run")]
    commands = [*getattr(args, "test", ()), os.environ.get("COROCTL_SSH")]
    if not any(_names_relative_file(text) for text in (*texts, *commands) if isinstance(text, str)):
        os.chdir("/")


def _is_on_service_mount() -> bool:
    try:
        here = Path.cwd()
        names = [path.parent.name.removesuffix(".mount.d") for path in UNITS.glob(f"*.mount.d/{DROP_IN}")]
    except OSError:
        return False
    return any(here.is_relative_to(_find_mount_point(name)) for name in names)


def _find_mount_point(unit: str) -> str:
    """Undo systemd's escaping of a path."""
    escaped = os.fsencode(f"/{unit.replace('-', '/')}")
    return os.fsdecode(re.sub(rb"\\x([0-9a-f]{2})", lambda code: bytes.fromhex(code[1].decode()), escaped))


def _names_relative_file(text: str) -> bool:
    words = (text, *re.split(r"""[\s"'=<>|;&()]+""", text))
    return any(not word.startswith("/") and os.path.lexists(word) for word in words)
