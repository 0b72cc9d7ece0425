"""The notes of a forecast: effects, reasons, assumptions and unknowns."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from coroctl.catalogue import ok_to_stop, reasons, simulation
from coroctl.catalogue.row import fill

if TYPE_CHECKING:
    from coroctl.catalogue.row import Names

SENTENCES: Final = (
    ok_to_stop.SENTENCES
    | simulation.SENTENCES
    | {
        "no-quorum": "{present:int} of {expected:int} votes would be left, and quorum needs {needed:int}",
        "not-reported": "corolistener does not report what a forecast needs[: {why}]",
    }
)


class Note(NamedTuple):
    """A statement of a forecast, in a form that programs can read."""

    code: str
    """The statement's code.

    It is a key of `SENTENCES`.
    """
    fields: Mapping[str, Any] = {}
    """The values that its sentence needs, by name."""


def sentence(note: Note, names: Names) -> str:
    """Return the note's sentence.

    Its fields `wait` and `barred` have codes of catalogue/reasons.py, and `hosts` has codes of `SENTENCES`.
    """
    fields = dict(note.fields)
    fields |= {key: sentence(value, names) for key, value in fields.items() if isinstance(value, Note)}
    if "hosts" in fields:
        hosts = (Note(code, {"nodes": nodes, "what": what}) for code, nodes, what in fields["hosts"])
        fields["hosts"] = "; ".join(sentence(host, names) for host in hosts)
    if "wait" in fields:
        fields["wait"] = reasons.sentence(fields["wait"])
    if "barred" in fields:
        each = ({"node": node, "why": reasons.sentence(code)} for node, code in fields["barred"])
        fields["barred"] = "; ".join(fill("{node:node}: {why}", one, names) for one in each)
    return fill(SENTENCES[note.code], fields, names)
