"""Turn alarms into text, with what to do about each. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.alarms import Severity
from coroctl_widgets import Note, Numbered, Span, Tone

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.analysis.alarms import Alarm


def numbered(alarms: Iterable[Alarm]) -> tuple[Numbered, ...]:
    """Return the alarms as a numbered list, each with its code and advice."""
    return tuple(
        Numbered(
            number,
            (Span(f"{_word(one)}  ", _tone(one)), Span(one.text), Span(f" [{one.code}]", Tone.DIM)),
            (Note(f"next: {_todo(one)}", Tone.DIM),),
        )
        for number, one in enumerate(alarms, 1)
    )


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
