"""The service of a lab: a minimal web server, which answers every request with its node's name.

Every node has a copy of this file, with a unit that runs it on the port that ihttpd names. It needs only Python.
"""

from __future__ import annotations

import socket

PORT = 1500
UNIT = "vmmgr.service"
_REQUEST_S = 2.0


def main() -> None:
    body = f"{socket.gethostname()}\n"
    answer = f"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    both = socket.has_dualstack_ipv6()
    with socket.create_server(
        ("", PORT), family=socket.AF_INET6 if both else socket.AF_INET, dualstack_ipv6=both
    ) as server:
        while True:
            client, _ = server.accept()
            with client:
                _serve(client, answer)


def _serve(client: socket.socket, answer: bytes) -> None:
    """Read the request, so that the client's connection is not reset, and answer it. Ignore errors of the client."""
    client.settimeout(_REQUEST_S)
    try:
        if client.recv(65536):
            client.sendall(answer)
    except OSError:
        return


if __name__ == "__main__":
    main()
