"""Write the tables of docs/reference/alarms.md from the catalogue: python -m tests.troubleshooting"""

import re
from itertools import groupby
from pathlib import Path

from coroctl.catalogue.manual import articles

DOCUMENT = Path(__file__).parents[1] / "docs/reference/alarms.md"
BEGIN = "<!-- The rest of this page is generated from coroctl/catalogue/ by `python -m tests.troubleshooting`. -->\n"


def table(found):
    rows = dict.fromkeys((f"`{one.code}`", one.severity, one.sentence, one.advice) for one in found)
    lines = [
        f"| {' | '.join(re.sub(r'([|<])', lambda sign: chr(92) + sign[1], cell) for cell in row)} |" for row in rows
    ]
    return "\n".join(["| code | severity | message | what to do |", "|---|---|---|---|", *lines]) + "\n"


def written(text):
    alarms = sorted((one for one in articles() if one.type == "alarm"), key=lambda one: one.code.split("."))
    parts = ["## Alarms\n"]
    for kind, found in groupby(alarms, key=lambda one: one.code.partition(".")[0]):
        parts += [f"### {kind}\n", table(found)]
    parts += [
        "## Reasons\n",
        "A reason says why a node is not master, why it lost the lease, or what a recovery waits for.\n",
    ]
    parts.append(table(one for one in articles() if one.type == "reason"))
    return text.partition(BEGIN)[0] + BEGIN + "\n" + "\n".join(parts)


if __name__ == "__main__":
    DOCUMENT.write_text(written(DOCUMENT.read_text()))
