"""Convert named tuples to JSON values and back, driven by their annotations.

A named tuple is an object with a key for each field; a list with all fields in order is read, too. Other tuples are
lists, and an enum is its value. `Annotated` adjusts a field: a text renames its key, a range bounds its integer, and
`dict` makes an object of its pairs.

Readers trust nothing: every value has its annotated type and is within bounds, or JsonError names the place.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, NamedTuple, TypeVar, Union, get_args, get_origin, get_type_hints

from coroctl.errors import CoroctlError
from coroctl.model import NodeId

T = TypeVar("T")
Json = dict[str, Any]
_Reader = Callable[[Any], Any]

NODE_IDS = range(1 << 32)
COUNTS = range(1 << 63)
INTEGERS = range(-(1 << 63), 1 << 64)
FLOAT_MAX = 1e15
"""Excludes NaN and infinity; the C library can still convert this many seconds to a date."""
_PLAIN = frozenset({str, int, float, bool, NoneType})


class JsonError(CoroctlError, ValueError):
    """The data is not what it should be. `path` has the keys that lead to the wrong value."""

    path: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{'.'.join(self.path)}: {self.args[0]}" if self.path else str(self.args[0])


class _Field(NamedTuple):
    name: str
    key: str
    kind: Any


def plain(value: Any) -> Any:
    """Return what `json.dumps` can write, and `read` turns into the same value again."""
    kind: Any = type(value)
    if kind in _PLAIN:
        return value
    if not hasattr(kind, "_fields"):
        if isinstance(value, Mapping):
            return {key: plain(item) for key, item in value.items()}
        return value.value if isinstance(value, Enum) else [plain(item) for item in value]
    keys, with_pairs = _keys(kind)
    is_flat = _PLAIN.issuperset(map(type, value))  # a status of 64 nodes has 4,000 of these
    row = dict(zip(keys, value if is_flat else map(plain, value), strict=True))
    for key in with_pairs:
        row[key] = dict(row[key])
    return row


def parse(data: str | bytes) -> Any:
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        raise JsonError("it is not JSON") from None


def read(kind: type[T], value: object, /, **given: object) -> T:
    """Return what another release may have written: unknown keys are ignored, and a missing one has its default.

    `given`: fields of the named tuple `kind` that are taken as they are, and not read.
    """
    found: T = _read(kind, value, given, exact=False)
    return found


def read_exact(kind: type[T], value: object, /, **given: object) -> T:
    """Like `read`, for what was stored in a fixed format: no key may be missing or unknown, and no integer negative."""
    found: T = _read(kind, value, given, exact=True)
    return found


def _read(kind: Any, value: object, given: Json, *, exact: bool) -> Any:
    return _record(kind, exact, frozenset(given))(value, given) if given else _reader(kind, exact)(value)


@cache
def _fields(kind: type) -> tuple[_Field, ...]:
    hints = get_type_hints(kind, localns={"NodeId": NodeId}, include_extras=True)
    return tuple(
        _Field(name, next((mark for mark in _marks(hint) if isinstance(mark, str)), name), hint)
        for name, hint in hints.items()
    )


@cache
def _keys(kind: type) -> tuple[list[str], list[str]]:
    """Return all keys, and those whose pairs make an object."""
    return [field.key for field in _fields(kind)], [field.key for field in _fields(kind) if dict in _marks(field.kind)]


def _marks(kind: Any) -> tuple[object, ...]:
    return get_args(kind)[1:] if get_origin(kind) is Annotated else ()


@cache
def _reader(kind: Any, exact: bool) -> _Reader:
    origin, inner, marks = get_origin(kind), get_args(kind), _marks(kind)
    if bounds := next((mark for mark in marks if isinstance(mark, range)), None):
        return _integer(bounds)
    if dict in marks:
        pairs = _reader(inner[0], exact)
        return lambda value: pairs([list(pair) for pair in _checked(dict, value).items()])
    if origin is Annotated:
        return _reader(inner[0], exact)
    if origin in (Union, UnionType):
        return _either([_reader(one, exact) for one in inner if one is not NoneType], nullable=NoneType in inner)
    if origin in (dict, Mapping):
        item = _reader(inner[1], exact)
        return lambda value: {key: item(one) for key, one in _checked(dict, value).items()}
    if origin is frozenset or (origin is tuple and inner[-1] is ...):
        item = _reader(inner[0], exact)
        return lambda value: origin(map(item, _checked(list, value)))
    if origin is tuple:
        return _row([_reader(one, exact) for one in inner])
    return _simple(kind, exact)


def _simple(kind: Any, exact: bool) -> _Reader:
    if kind is NodeId:
        return _integer(NODE_IDS)
    if kind is int:
        return _integer(COUNTS if exact else INTEGERS)
    if kind is float:
        return _float
    if kind in (str, bool, dict):
        return lambda value: _checked(kind, value)
    if kind is Any:
        return lambda value: value
    return _member(kind) if issubclass(kind, Enum) else _record(kind, exact, frozenset())


def _checked(kind: type[T], value: object) -> T:
    if type(value) is not kind:
        raise JsonError(f"{value!r:.60} is not of type {kind.__name__}")
    return value


def _integer(bounds: range) -> _Reader:
    least, most = bounds[0], bounds[-1]

    def integer(value: Any) -> int:
        if type(value) is not int or not least <= value <= most:  # type(), because True is an instance of int
            raise JsonError(f"{value!r:.60} is not an integer from {least} to {most}")
        return value

    return integer


def _float(value: Any) -> Any:
    if type(value) not in (int, float) or not abs(value) <= FLOAT_MAX:
        raise JsonError(f"{value!r:.60} is not a number in range")
    return value


def _member(kind: type[Enum]) -> _Reader:
    def member(value: object) -> Enum:
        try:
            return kind(value)
        except ValueError:
            raise JsonError(f"{value!r:.60} is unknown") from None

    return member


def _either(readers: list[_Reader], *, nullable: bool) -> _Reader:
    *first, last = readers

    def either(value: object) -> object:
        if value is None and nullable:
            return None
        for reader in first:
            with suppress(JsonError):
                return reader(value)
        return last(value)

    return either


def _row(readers: list[_Reader]) -> _Reader:
    def row(value: object) -> tuple[object, ...]:
        if type(value) is not list or len(value) != len(readers):
            raise JsonError(f"{value!r:.60} is not a list of {len(readers)}")
        return tuple(reader(item) for reader, item in zip(readers, value, strict=True))

    return row


@cache
def _record(kind: Any, exact: bool, omitted: frozenset[str]) -> Callable[..., Any]:
    fields = [(name, key, _reader(hint, exact)) for name, key, hint in _fields(kind) if name not in omitted]
    keys, row = {key for _, key, _ in fields}, _row([reader for *_, reader in fields])

    def record(value: Any, given: Json | None = None) -> Any:
        if type(value) is list and not given:
            return kind(*row(value))
        _checked(dict, value)
        if exact and (wrong := (keys ^ value.keys()) - omitted):
            raise JsonError(f"the keys {sorted(wrong)!r:.60} are missing or unknown")
        found = given or {}
        for name, key, reader in fields:
            try:
                if key in value:
                    found[name] = reader(value[key])
                elif name not in kind._field_defaults:
                    raise JsonError("it is missing")  # noqa: TRY301 (the handler adds the key)
            except JsonError as error:
                error.path = (key, *error.path)
                raise
        return kind(**found)

    return record
