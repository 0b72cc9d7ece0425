"""A client that never gives up: ``client_probe.py page|sql ADDRESS...``, until its standard input ends.

For each answer it prints the time (CLOCK_MONOTONIC) and the name of the node that answered; for ``sql``, the number
of the row, too. It runs on the lab's client machine, and needs only Python and, for ``sql``, libpq. It has real-time
priority, so that it misses nothing under load.
"""

from __future__ import annotations

import ctypes
import itertools
import os
import socket
import sys
import threading
import time
from contextlib import suppress

PAGE_PORT, SQL_PORT = 1500, 5432
PAUSE_S = 0.01
CONNECT_S = 0.005
"""The kernel answers a SYN at once. A longer wait for a dead node would be counted as downtime."""
ANSWER_S = 0.1
_ONE_ROW = 2  # PGRES_TUPLES_OK
_LOGIN = "user=lab password=lab dbname=lab sslmode=disable connect_timeout=2 tcp_user_timeout=500 keepalives_idle=1"
_numbers = itertools.count(time.monotonic_ns() // 1_000_000 % 1_000_000_000)
"""Rises more slowly than the clock, so a later probe repeats no number."""


def answered(text: str) -> None:
    os.write(1, f"{time.monotonic()} {text}\n".encode())


def get_pages(address: str) -> None:
    while True:
        with suppress(OSError, IndexError), socket.create_connection((address, PAGE_PORT), CONNECT_S) as server:
            server.settimeout(ANSWER_S)
            server.sendall(b"GET / HTTP/1.0\r\n\r\n")
            answer = b"".join(iter(lambda: server.recv(4096), b""))
            if b" 200 " in answer[:16]:
                answered(answer.partition(b"\r\n\r\n")[2].split()[0].decode())
        time.sleep(PAUSE_S)


def write_rows(address: str) -> None:
    """Commit rows. A session on a replica is kept, so that the first write follows its promotion at once."""
    pq = ctypes.CDLL("libpq.so.5")
    pq.PQconnectdb.restype = pq.PQexec.restype = ctypes.c_void_p
    pq.PQgetvalue.restype = ctypes.c_char_p

    def ask(session: ctypes.c_void_p, statement: str) -> str:
        result = ctypes.c_void_p(pq.PQexec(session, statement.encode()))
        value = pq.PQgetvalue(result, 0, 0).decode() if pq.PQresultStatus(result) == _ONE_ROW else ""
        pq.PQclear(result)
        return value

    while True:
        time.sleep(2 * PAUSE_S)
        try:
            socket.create_connection((address, SQL_PORT), CONNECT_S).close()
        except OSError:
            continue
        session = ctypes.c_void_p(pq.PQconnectdb(f"host={address} {_LOGIN}".encode()))
        while is_replica := ask(session, "SELECT pg_is_in_recovery()"):
            insert = f"INSERT INTO numbers VALUES ({next(_numbers)}) RETURNING node() || ' ' || number"  # noqa: S608
            if is_replica == "f" and (answer := ask(session, insert)):
                answered(answer)
            time.sleep(2 * PAUSE_S)
        pq.PQfinish(session)


def main(kind: str, *addresses: str) -> None:
    with suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(10))
    for address in addresses:
        threading.Thread(target={"page": get_pages, "sql": write_rows}[kind], args=(address,), daemon=True).start()
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
