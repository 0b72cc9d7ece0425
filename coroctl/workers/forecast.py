"""``python -m coroctl.workers.forecast``: read ``{"status": ..., "change": ...}``, and print the change's `Prediction`.

The status is that of the daemon's socket, so the two processes need not be of the same release.
"""

from __future__ import annotations

import json
import sys

from coroctl.analysis.forecast.simulation.engine import forecast
from coroctl.analysis.forecast.text import next_failure, sentence
from coroctl.analysis.forecast.values import Change, Question
from coroctl.daemon.preflight.inputs import Prediction
from coroctl.sources.corolistener.snapshot import snapshot_of
from coroctl.typed_json import Json, plain, read
from coroctl.workers.resource_limits import allow_processor_time, become_humble, say

PROCESSOR_S = 20


def predict(status: Json, change: Change) -> Prediction:
    snapshot = snapshot_of(status)
    found = forecast(snapshot, None, Question(change=change))
    if found.service is None:
        return Prediction(why="; ".join(sentence(note, snapshot) for note in found.unknowns) or "no reason is given")
    fatal = "".join(next_failure(found, snapshot)) if found.next_failure and found.next_failure.fatal else ""
    return Prediction(found.service.after, found.service.begins_s, found.service.eligible, fatal=fatal)


def main() -> None:
    become_humble(nice=0)  # An operator waits for the result, perhaps because the host is overloaded.
    allow_processor_time(PROCESSOR_S)
    asked = json.load(sys.stdin)
    say(json.dumps(plain(predict(asked["status"], read(Change, asked["change"])))).encode())


if __name__ == "__main__":
    main()
