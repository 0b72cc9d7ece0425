"""Convert a PersistentState to bytes and back. Strict: whatever this module would not have written itself is damaged.

This module defines the format of the state file's documents. Format 1 is that of release 0.1; it is read but never
written.
"""

from __future__ import annotations

import json
from hashlib import sha256
from itertools import pairwise
from typing import Any, NamedTuple

from coroctl.decision.lease_types import (
    INHERITED,
    UNDECIDED,
    Entry,
    FormerHolders,
    Identity,
    PersistentState,
    SomeNode,
    Weights,
)
from coroctl.decision.settings import in_lowest_terms
from coroctl.model import NodeId
from coroctl.typed_json import Json, JsonError, parse, read_exact

FORMAT = 2
FORMER = 1


class Unreadable(ValueError):
    """The bytes are not what `encode` writes; the text gives the reason."""


class StateDocument(NamedTuple):
    """A record and what the state file stores with it."""

    number: int
    """Increases with each document of a state file."""
    node: NodeId
    record: PersistentState
    cluster: str = ""
    """The cluster's tag; empty if release 0.1 wrote the document."""


def encode(document: StateDocument) -> bytes:
    """Return one line of JSON that has the format's number, and a sha256 of all the rest.

    Raises ValueError if a value is out of range, so that nothing is ever written that cannot be read back.
    """
    former = document.record.former
    data = _sealed(
        {
            "format": FORMAT,
            "number": document.number,
            "node": document.node,
            "cluster": document.cluster,
            "record": {
                **document.record._asdict(),
                "decided": document.record.decided._asdict(),
                "former": {"before": former.before, "tenures": former.lease_ids},
            },
        }
    )
    if decode(data) != document:
        raise ValueError("the record has values that cannot be stored")
    return data


def decode(data: bytes) -> StateDocument:
    """Return the document. Raises Unreadable if a single byte is not as `encode` writes it."""
    row = _parse(data)
    version = row.get("format")
    if version not in (FORMER, FORMAT) or type(version) is not int:
        raise Unreadable(f"format {version!r:.40} instead of {FORMAT}")
    row.pop("sha256", None)
    # Compare all bytes, and so the checksum too: a bit that flipped in a blank is as bad a sign as any other.
    if _sealed(row) != data:
        raise Unreadable("damaged: the checksum does not match the content")
    try:
        counted = read_exact(int, row["number"]) if version == FORMAT else 0
        record = _record(row["record"]) if version == FORMAT else _former_record(row["record"])
        return StateDocument(counted, read_exact(SomeNode, row["node"]), record, str(row.get("cluster", "")))
    except (KeyError, TypeError, ValueError) as error:
        raise Unreadable(f"damaged: {error}") from None


def entry_from_json(value: Any) -> Entry:
    """Convert an object with an entry's fields. Raises ValueError, KeyError or TypeError for anything else."""
    entry = read_exact(Entry, {"takeover_waits": False, **value})
    return entry._replace(votes=_ordered(entry.votes))


def _sealed(row: Json) -> bytes:
    checksum = sha256(_canonical(row)).hexdigest()
    return _canonical({**row, "sha256": checksum}) + b"\n"


def _canonical(document: Json) -> bytes:
    return json.dumps(document, separators=(",", ":"), allow_nan=False).encode("ascii")


def _parse(data: bytes) -> Json:
    if not data:
        raise Unreadable("damaged: it is empty")
    try:
        document = parse(data)
    except JsonError as error:
        raise Unreadable(f"damaged: {error}") from None
    if not isinstance(document, dict):
        raise Unreadable("damaged: it is not a JSON object")
    return document


def _record(value: Json) -> PersistentState:
    return read_exact(PersistentState, value, decided=entry_from_json(value["decided"]))


def _former_record(value: Json) -> PersistentState:
    kept = {key: value[key] for key in ("counter", "vote", "promise_us", "given_up", "floor")}
    # The last of the file's voter lists is the one that counted before a change that may be in progress.
    lists = [_ordered(one) for one in read_exact(tuple[Weights, ...], value["lists"])]
    votes = in_lowest_terms(lists[-1]) if lists else ()
    decided = Entry(INHERITED, Identity(0, ""), votes) if votes else UNDECIDED
    return read_exact(PersistentState, kept, trusted=True, decided=decided, former=FormerHolders())


def _ordered(weights: Weights) -> Weights:
    if any(left[0] >= right[0] for left, right in pairwise(weights)):
        raise ValueError("a voter list is not in the order of its nodes")
    return weights
