"""Turn alarms into text, with what to do about each. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.alarms import Severity
from coroctl_widgets import Note, Tone

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.analysis.alarms import Alarm


def whole(alarms: Iterable[Alarm]) -> tuple[Note, ...]:
    """Return the alarms in full, each with what to do."""
    return tuple(
        note for one in alarms for note in (Note(one.text, _tone(one), _word(one)), Note(_todo(one), label="next"))
    )


def _todo(alarm: Alarm) -> str:
    return "wait: this usually ends within seconds" if alarm.is_early else alarm.todo


def _word(alarm: Alarm) -> str:
    return "CRITICAL" if alarm.severity is Severity.CRITICAL else "WARNING"


def _tone(alarm: Alarm) -> Tone:
    return Tone.BAD if alarm.severity is Severity.CRITICAL else Tone.WARN
