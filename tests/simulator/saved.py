"""Saves a simulated cluster, so that a search can go on from it several times. Pickling is the quickest way."""

from __future__ import annotations

import pickle
from io import BytesIO
from types import FunctionType
from typing import TYPE_CHECKING, Any

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

if TYPE_CHECKING:
    from tests.simulator.cluster import Cluster


class Saved:
    """The copies share the transports' ciphers and default callbacks, which have no state and cannot be pickled."""

    def __init__(self, cluster: Cluster) -> None:
        self._shared: list[object] = []
        stream = BytesIO()
        _Pickler(stream, self._shared).dump(cluster)
        self._data = stream.getvalue()

    def copy(self) -> Cluster:
        cluster: Cluster = _Unpickler(BytesIO(self._data), self._shared).load()
        return cluster


class _Pickler(pickle.Pickler):
    def __init__(self, stream: BytesIO, shared: list[object]) -> None:
        super().__init__(stream)
        self._shared = shared

    def persistent_id(self, obj: Any) -> int | None:
        if type(obj) is AESGCM or (type(obj) is FunctionType and obj.__closure__ is None):
            self._shared.append(obj)
            return len(self._shared) - 1
        return None


class _Unpickler(pickle.Unpickler):
    def __init__(self, stream: BytesIO, shared: list[object]) -> None:
        super().__init__(stream)
        self._shared = shared

    def persistent_load(self, pid: int) -> object:
        return self._shared[pid]
