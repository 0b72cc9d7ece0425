"""Failures that are never a matter of chance: an overlap, or a lost write. The runner never repeats such a test."""

from __future__ import annotations


class SafetyViolation(AssertionError):
    """Two nodes had what only one may have, or something that was acknowledged is lost."""


def must_hold(condition: object, message: object) -> None:
    __tracebackhide__ = True
    if not condition:
        raise SafetyViolation(str(message))


def is_violation(error: BaseException | None) -> bool:
    """Return whether the error is a violation, or hides one: a test's clean-up may fail after it."""
    if error is None:
        return False
    within = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    return isinstance(error, SafetyViolation) or any(map(is_violation, (*within, error.__cause__, error.__context__)))
