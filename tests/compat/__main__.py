"""``python -m tests.compat check|record``, at the top of a checkout.

`check` prints what a recorded release offered and this checkout does not, and then exits with 1. `record` writes
this checkout's surface and version to releases/COMMIT/, and its daemon's reports of a change to tests/data/status/.
"""

import argparse
import gzip
import json
import subprocess

from coroctl import __version__
from tests.compat import RECORDINGS
from tests.compat.changes import changes
from tests.compat.comparison import losses
from tests.compat.surface import surface


def check():
    files = sorted(RECORDINGS.glob("*/surface.json.gz"))
    recorded = {file.parent.name: json.loads(gzip.decompress(file.read_bytes())) for file in files}
    present = surface({name for former in recorded.values() for name in former})
    found = {release: losses(former, present) for release, former in recorded.items()}
    for release, lost in found.items():
        print(f"{release}: {len(lost)} of {len(recorded[release])} gone or narrowed", *lost, sep="\n  ")
    return int(any(found.values()))


def packed(value):
    return gzip.compress(json.dumps(value, indent=0).encode(), mtime=0)


def record():
    commit = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], text=True).strip()
    file = RECORDINGS / commit / "surface.json.gz"
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(packed(surface()))
    file.with_name("version").write_text(f"{__version__}\n")
    (RECORDINGS.parents[1] / f"data/status/{commit}-changes.json.gz").write_bytes(packed(changes()))
    print(file.parent)
    return 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.compat", description=__doc__)
    parser.add_argument("verb", choices=("check", "record"))
    raise SystemExit(check() if parser.parse_args().verb == "check" else record())
