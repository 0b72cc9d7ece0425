"""Marks that many lab tests share."""

import pytest

VARIANT = pytest.mark.long(piece="variants")
"""The soak already tests this property in another form."""
