"""``python -m tests.debian13 [COMMAND...]`` runs a command, or a shell, on Debian 13 with this checkout's .deb."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from coroctl.errors import LabError
from coroctl.lab.lifecycle import end_on_signals
from tests.debian13 import root


def main(words: list[str]) -> int:
    if os.geteuid() != 0:
        sys.exit("debian13: this needs root")
    end_on_signals()
    try:
        with TemporaryDirectory(prefix="coroctl-debian13-") as folder:
            built = Path(folder, "coroctl")
            root.build_packages(built)
            return root.run(built, words or ["bash"])
    except LabError as error:
        sys.exit(f"debian13: {error}")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
