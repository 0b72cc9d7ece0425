"""``python -m tests.compat check|record``, at the top of a checkout.

`check` prints what a recorded release offered and this checkout does not, and then exits with 1. `record` writes
this checkout's surface to releases/COMMIT/surface.json.gz.
"""

import argparse
import gzip
import json
import subprocess
from pathlib import Path

from tests.compat.comparison import losses
from tests.compat.surface import surface

RELEASES = Path(__file__).parent / "releases"


def check():
    files = sorted(RELEASES.glob("*/surface.json.gz"))
    recorded = {file.parent.name: json.loads(gzip.decompress(file.read_bytes())) for file in files}
    present = surface({name for former in recorded.values() for name in former})
    found = {release: losses(former, present) for release, former in recorded.items()}
    for release, lost in found.items():
        print(f"{release}: {len(lost)} of {len(recorded[release])} gone or narrowed", *lost, sep="\n  ")
    return int(any(found.values()))


def record():
    commit = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], text=True).strip()
    file = RELEASES / commit / "surface.json.gz"
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(gzip.compress(json.dumps(surface(), indent=0).encode(), mtime=0))
    print(file)
    return 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.compat", description=__doc__)
    parser.add_argument("verb", choices=("check", "record"))
    raise SystemExit(check() if parser.parse_args().verb == "check" else record())
