"""A client machine on a lab's first network. It uses the service at the cluster address, with Debian's own clients.

The machine is a network namespace on a port of the bridge, so cuts apply to it as to any other host. It sees the
programs that the nodes have. Its cable is named like the lab's other parts, so ``coroctl lab gc`` finds it.
"""

from __future__ import annotations

import contextlib
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.lab import disk, manager_stub
from coroctl.lab.host.run import attempt, run
from coroctl.lab.services.catalog import ACCOUNT, MARIADB

if TYPE_CHECKING:
    from coroctl.lab.plan import Plan

HOST = 252
"""Last byte of the client's address."""
CONNECT_S = 2

_ANSWER_S = 10
_MACHINE = """\
[ ! -d "$1/usr" ] || mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr
echo ready
read -r _
"""
"""Keeps the namespaces until its standard input ends."""
_GET = f"""\
import http.client, sys
page = http.client.HTTPConnection(sys.argv[1], {manager_stub.PORT}, timeout={CONNECT_S})
page.request("GET", "/")
print(page.getresponse().read().decode())
"""


class Client:
    """``with Client(plan) as client: client.server()``."""

    def __init__(self, plan: Plan) -> None:
        self.address = f"{plan.cloud_ip.rpartition('.')[0]}.{HOST}"
        self._plan = plan
        self._cable = f"clab{plan.index}client"
        self._parts = contextlib.ExitStack()
        self._pid = 0

    def __enter__(self) -> Client:
        with contextlib.ExitStack() as parts:
            words = ["unshare", "--net", "--mount", "sh", "-ec", _MACHINE, "sh", str(disk.packages(self._plan))]
            machine = parts.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            if not (machine.stdout and machine.stdout.readline()):
                raise LabError(f"the client of lab {self._plan.name} did not start")
            self._pid = machine.pid
            parts.callback(attempt, ["ip", "link", "delete", self._cable])
            self._plug_in()
            self._parts = parts.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._parts.close()

    def _plug_in(self) -> None:
        run(["ip", "link", "add", self._cable, "type", "veth", "peer", "name", "eth0", "netns", str(self._pid)])
        run(["ip", "link", "set", self._cable, "addrgenmode", "none"])
        run(["ip", "link", "set", self._cable, "master", self._plan.networks[0].bridge, "up"])
        run(self.there("ip", "address", "add", f"{self.address}/24", "dev", "eth0"))
        # The nodes may remember the previous client of this lab. With another MAC address, their answers would be lost.
        run(self.there("ip", "link", "set", "eth0", "address", f"02:00:00:00:c1:{HOST:02x}", "up"))

    def there(self, *command: str) -> list[str]:
        """Return the words that run a command on the client machine."""
        return [
            "nsenter",
            f"--target={self._pid}",
            "--net",
            "--mount",
            "env",
            "-i",
            "PATH=/usr/sbin:/usr/bin",
            *command,
        ]

    def session(self, address: str = "") -> list[str]:
        """Return the command of an SQL session, by default at the virtual IP. It ends at the first error."""
        address = address or self._plan.cloud_ip
        if self._plan.service is MARIADB:
            login = (
                f"--host={address}",
                f"--user={ACCOUNT}",
                f"--password={ACCOUNT}",
                f"--connect-timeout={CONNECT_S}",
            )
            output = ("--batch", "--skip-column-names", "--unbuffered")
            return self.there("mariadb", "--no-defaults", "--skip-reconnect", *login, *output, ACCOUNT)
        url = f"postgresql://{ACCOUNT}:{ACCOUNT}@{address}/{ACCOUNT}?connect_timeout={CONNECT_S}"
        options = ("--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1")
        return self.postgresql("psql", *options, url)

    def postgresql(self, tool: str, *arguments: str) -> list[str]:
        """Return the command of one of PostgreSQL's clients. The wrappers in /usr/bin read the host's clusters."""
        root = Path(f"/proc/{self._pid}/root")
        return self.there(f"/{max(root.glob(f'usr/lib/postgresql/*/bin/{tool}')).relative_to(root)}", *arguments)

    def query(self, statement: str) -> list[str]:
        """Return the rows of an SQL statement, one line each. LabError if it fails."""
        return run(self.session(), stdin=f"{statement};\n", timeout_s=_ANSWER_S).splitlines()

    def server(self) -> str | None:
        """Return the name of the node whose service answers at the cluster address; None if none does."""
        try:
            if self._plan.service:
                return self.query("SELECT node()")[0]
            get = self.there(sys.executable, "-IS", "-c", _GET, self._plan.cloud_ip)
            return run(get, timeout_s=_ANSWER_S).strip()
        except LabError:
            return None
