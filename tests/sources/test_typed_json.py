"""The two readers: one for what other releases send, and the exact one for what is stored."""

from __future__ import annotations

from typing import Annotated, NamedTuple

import pytest

from coroctl.model import NodeId, Role
from coroctl.typed_json import JsonError, plain, read, read_exact


class Sample(NamedTuple):
    node: NodeId
    role: Role | None
    prefix: Annotated[int, range(33), "mask"] = 32
    offset: int = 0


GOOD = {"node": 7, "role": "master", "mask": 24, "offset": 1}
VALUE = Sample(NodeId(7), Role.MASTER, 24, 1)


@pytest.mark.parametrize("reader", [read, read_exact])
def test_an_object_or_a_list_of_all_fields_is_read(reader) -> None:
    assert plain(VALUE) == GOOD
    assert reader(Sample, GOOD) == reader(Sample, [7, "master", 24, 1]) == VALUE
    assert reader(Sample, GOOD | {"role": "?"}, role=None) == VALUE._replace(role=None)


@pytest.mark.parametrize("reader", [read, read_exact])
@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        (GOOD | {"node": 1 << 32}, "node: 4294967296 is not an integer from 0 to 4294967295"),
        (GOOD | {"node": True}, "node: True is not an integer"),
        (GOOD | {"role": []}, r"role: \[\] is unknown"),
        (GOOD | {"mask": 33}, "mask: 33 is not an integer from 0 to 32"),
        ([7, "master"], "is not a list of 4"),
        ("x" * 1000, "^'x{59} is not of type dict$"),
    ],
)
def test_a_wrong_value_is_named(reader, wrong: object, why: str) -> None:
    with pytest.raises(JsonError, match=why):
        reader(Sample, wrong)


@pytest.mark.parametrize("other", [GOOD | {"new": 1}, GOOD | {"offset": -1}, {"node": 7, "role": None}])
def test_only_the_exact_reader_refuses_unknown_keys_defaults_and_negative_numbers(other: object) -> None:
    assert read(Sample, other).node == 7
    with pytest.raises(JsonError):
        read_exact(Sample, other)
