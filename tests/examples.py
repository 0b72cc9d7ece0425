"""How many random examples a test draws: all in the long tier, a fifth in `make test` and `make check`."""

from __future__ import annotations

from hypothesis import settings

WHOLE = 100
"""Hypothesis's own default."""


def examples(number: int) -> settings:
    """For a test that wants another number than most."""
    return settings(max_examples=max(number * settings().max_examples // WHOLE, 1))
