"""Requests a page again and again from the client of an ordinary lab, through the router, and records each result."""

from __future__ import annotations

import ctypes
import http.client
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.lab import manager_stub
from coroctl.lab.host.run import until
from coroctl.lab.plan import CLIENT

if TYPE_CHECKING:
    from tests.lab.lab import Lab


class Request(NamedTuple):
    began: float
    """The time of `time.monotonic`."""
    took_s: float
    server: str = ""
    """The text of the page, which in a lab is the node's name; empty if the request failed."""
    error: str = ""


class Visitor:
    """A context manager that asks from a thread, each time on a new connection. The record begins with an answer."""

    pause_s = 0.05

    def __init__(self, lab: Lab, *, address: str = "", port: int = manager_stub.PORT, timeout_s: float = 2) -> None:
        self.requests: list[Request] = []
        self._network = Path(f"/proc/{lab.init_pid(CLIENT)}/ns/net")
        self._connection = http.client.HTTPConnection(address or lab.plan.cloud_ip, port, timeout=timeout_s)
        self._ending = threading.Event()
        self._thread = ThreadPoolExecutor(max_workers=1)

    def __enter__(self) -> Visitor:
        self._asking = self._thread.submit(self._keep_asking)
        try:
            self.wait_served()
        except BaseException:
            self.__exit__()
            raise
        del self.requests[: next(number for number, request in enumerate(self.requests) if request.server)]
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        self._thread.shutdown()
        self._asking.result()

    @property
    def failed(self) -> list[Request]:
        return [request for request in self.requests if request.error]

    @property
    def servers(self) -> list[str]:
        """The nodes that have answered, with one entry for each change."""
        return [server for server, _ in groupby(request.server for request in self.requests if request.server)]

    def wait_served(self, by: str = "", timeout_s: float = 60) -> str:
        """Wait until a request that begins from now on is answered, by that node or by any. Return the node."""
        now = time.monotonic()

        def server() -> str | None:
            answers = (request.server for request in self.requests if request.began > now and request.server)
            return next((name for name in answers if by in ("", name)), None)

        return until(server, timeout_s, f"{by or 'a node'} to serve the client")

    def _keep_asking(self) -> None:
        with self._network.open() as network:  # Only this thread enters it. Python 3.11 lacks os.setns.
            if ctypes.CDLL(None, use_errno=True).setns(network.fileno(), 0):
                raise OSError(ctypes.get_errno(), "cannot enter the client's network")
        while not self._ending.wait(self.pause_s):
            self.requests.append(self.send_request())

    def send_request(self) -> Request:
        began = time.monotonic()
        try:
            self._connection.request("GET", "/")
            with self._connection.getresponse() as response:
                page = response.read().decode(errors="replace").strip()
            error = "" if response.status == http.HTTPStatus.OK else f"status {response.status}"
        except (OSError, http.client.HTTPException) as failure:
            page, error = "", repr(failure)
        finally:
            self._connection.close()
        return Request(began, time.monotonic() - began, "" if error else page, error)
