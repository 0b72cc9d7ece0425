"""libvirt-python, which `make test` does not install. Tests that use it can be collected without it."""

from __future__ import annotations

import pytest

try:
    import libvirt
except ImportError:
    libvirt = None

needs_libvirt = pytest.mark.skipif(libvirt is None, reason="libvirt-python is not installed (make libvirt)")
