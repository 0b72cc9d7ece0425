"""Make the requests that begin and end a pause, from what an operator has typed."""

from __future__ import annotations

import re
from typing import Final

from coroctl.changes import LONGEST_PAUSE_S, ChangeKind
from coroctl.control.operations import ActionError, OperationRequest
from coroctl.control.reason import checked
from coroctl.model import NodeId
from coroctl.words import quoted

DEFAULT_DURATION: Final = "30m"
END: Final = OperationRequest(ChangeKind.PAUSE_END, NodeId(0), words=())
_UNITS_S: Final = {"s": 1, "min": 60, "m": 60, "h": 3600, "d": 86_400}
_PART: Final = rf"([0-9]{{1,9}}(?:\.[0-9]+)?) ?({'|'.join(_UNITS_S)}) ?"


def request(duration: str, reason: str) -> OperationRequest:
    """Raises ActionError if the duration or the reason is not valid."""
    reason = checked(reason)
    words = ("--for", duration, *([f"--reason={reason}"] if reason else []))
    return OperationRequest(ChangeKind.PAUSE, NodeId(0), words=words, seconds=_seconds(duration), reason=reason)


def _seconds(duration: str) -> int:
    """A bare number is refused: whoever meant minutes would lose the pause in the middle of the work."""
    if not re.fullmatch(f"(?:{_PART})+", duration):
        raise ActionError(f"{quoted(duration)} is not a duration with a unit, such as 90s, 30m or 1h30m")
    seconds = round(sum(float(number) * _UNITS_S[unit] for number, unit in re.findall(_PART, duration)))
    if not 1 <= seconds <= LONGEST_PAUSE_S:
        raise ActionError(f"a pause lasts from 1s to {LONGEST_PAUSE_S // 3600}h; to extend one, pause again")
    return seconds
