"""A web server that takes its time to save its data and to load it again, while the file SLOW exists."""

from __future__ import annotations

import signal
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread

PORT = 8080
SLOW = Path("/run/shop.slow")
LOG = Path("/var/log/shop.log")
WORK_S = 18
"""Longer than the master bears with a closed port, and within `service_stop_s` and `service_start_s`."""


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(socket.gethostname().encode())

    def log_message(self, *_: object) -> None:
        """Keep the journal readable."""


def work(begun: str, done: str) -> None:
    with LOG.open("a", buffering=1) as log:
        print(begun, file=log)
        Event().wait(WORK_S if SLOW.exists() else 0)
        print(done, file=log)


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    work("loading", "loaded")
    with ThreadingHTTPServer(("", PORT), Page) as server:
        Thread(target=server.serve_forever).start()
        signal.sigwait([signal.SIGTERM])
        server.shutdown()
    work("saving", "saved")


if __name__ == "__main__":
    main()
