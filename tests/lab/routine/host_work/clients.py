"""The users of the two sites, who work from the client behind the router for as long as a test lasts."""

from __future__ import annotations

import itertools
import re
import time
from typing import TYPE_CHECKING

from coroctl.lab.plan import CLIENT
from coroctl.lab.services.catalog import ACCOUNT
from tests.lab.routine.web_site import PORT
from tests.lab.visitor import Request, Visitor

if TYPE_CHECKING:
    from tests.lab.lab import Lab

DOCUMENT = "document"
"""The name of a file that each site serves from the start. It contains its own name."""
_TIMEOUT_S = 2


class WebUser(Visitor):
    """Requests nginx's home page."""

    pause_s = 0.1

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab, port=PORT, timeout_s=_TIMEOUT_S)
        self._lab = lab

    def is_wrong(self, request: Request) -> bool:
        """Return whether a server has answered with an error. A switchover only ever breaks connections."""
        return request.error.startswith("status")

    def list_lost_files(self) -> list[str]:
        page = self._lab.ask(CLIENT, "curl", "-sm5", f"{self._lab.plan.cloud_ip}:{PORT}/{DOCUMENT}")
        return [] if page.stdout.strip() == DOCUMENT else [DOCUMENT]


class FileUser(Visitor):
    """Reads the document from Samba's share, and stores a new file there, each time in a new session."""

    pause_s = 0.3

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self._lab = lab
        self._numbers = itertools.count()
        self._stored = [DOCUMENT]

    def send_request(self) -> Request:
        began = time.monotonic()
        file = f"file{next(self._numbers)}"
        output = self._run_smbclient(f"get {DOCUMENT} -; put /etc/hostname {file}; tcon node; get name -", _TIMEOUT_S)
        took_s = time.monotonic() - began
        lines = output.splitlines()
        server = next((line for line in lines if line in self._lab.names), "")
        if server and DOCUMENT in lines and "NT_STATUS" not in output:
            self._stored.append(file)
            return Request(began, took_s, server)
        return Request(began, took_s, error=next((line for line in lines if "NT_STATUS" in line), "no answer"))

    def is_wrong(self, request: Request) -> bool:
        """Return whether a server has answered with an error. A switchover only ever breaks connections."""
        broken = "CONNECTION_|UNREACHABLE|IO_TIMEOUT|INVALID_NETWORK_RESPONSE"
        return "NT_STATUS" in request.error and not re.search(broken, request.error)

    def list_lost_files(self) -> list[str]:
        """Return the files that a server has confirmed, and that the share does not list with their content."""
        stored = list(self._stored)
        listed = set(re.findall(r"^  (\S+) +[A-Z]* +[1-9]\d* ", self._run_smbclient("ls", 20), re.MULTILINE))
        return [file for file in stored if file not in listed]

    def _run_smbclient(self, commands: str, timeout_s: int) -> str:
        share = f"//{self._lab.plan.cloud_ip}/{ACCOUNT}"
        login = ("--port=445", f"--user={ACCOUNT}%{ACCOUNT}", f"--command={commands}")
        session = self._lab.ask(CLIENT, "timeout", str(timeout_s), "smbclient", share, *login)
        return session.stdout + session.stderr
