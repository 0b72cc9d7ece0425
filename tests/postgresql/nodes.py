"""Real PostgreSQL servers on loopback under ``coroctl postgresql``. The test plays corolistener and systemd."""

from __future__ import annotations

import contextlib
import json
import os
import pwd
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from coroctl.interpreter import command
from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import cluster, server, set_up
from coroctl.recipes.postgresql.health import inspection
from coroctl.recipes.postgresql.instance import Instance
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Iterator

_DEBIANS = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), default=Path("/missing/postgres")).parent
PROGRAMS = Path(os.environ.get("POSTGRESQL_BIN") or _DEBIANS)
USER = "postgres" if os.geteuid() == 0 else pwd.getpwuid(os.geteuid()).pw_name
WAIT_S = 90


def as_user(*words: str | Path, timeout_s: float = WAIT_S) -> str:
    user = USER if os.geteuid() == 0 else None
    done = subprocess.run(words, user=user, cwd="/", capture_output=True, text=True, timeout=timeout_s, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def initdb(data: Path) -> None:
    as_user(PROGRAMS / "initdb", "--no-sync", "--auth=peer", "--locale=C", "--wal-segsize=1", data)


class Node:
    def __init__(self, folder: Path, nodeid: int, port: int) -> None:
        self.nodeid, self.name, self.address = nodeid, f"node{nodeid}", f"127.0.38.{nodeid}"
        self.folder = folder = folder / self.name
        self.settings = folder / "postgresql.json"
        self.instance = Instance(
            PROGRAMS, folder / "postgresql.conf", folder / "main", port, USER,
            folder / "secret", folder / "run", folder / "corolistener/replication.env",
        )  # fmt: skip
        self.sources = ""
        """The value of COROLISTENER_SOURCES. All connections on loopback come from 127.0.0.1."""
        self.replicas = "1 2 3"
        self.unit: subprocess.Popen[bytes] | None = None
        self.instance.environment.parent.mkdir(parents=True)
        shutil.chown(folder, USER)
        (folder / "pg_ident.conf").touch()
        (folder / "pg_hba.conf").write_text("local all all peer\n")
        self.instance.config_file.write_text(
            f"data_directory = '{self.instance.data}'\nhba_file = '{folder}/pg_hba.conf'\nport = {port}\n"
            f"listen_addresses = '{self.address}'\nunix_socket_directories = '{folder}'\nshared_buffers = 4MB\n"
            "max_connections = 10\nwal_keep_size = 16MB\nmin_wal_size = 2MB\nautovacuum = off\n"
            "dynamic_shared_memory_type = mmap\n"
        )

    def set_up(self, *, first: bool) -> list[str]:
        return list(set_up.set_up(self.instance, self.settings, first=first))

    def ask(self, *words: str) -> tuple[int, str]:
        """Return the exit code and the last line of ``coroctl postgresql``."""
        done = subprocess.run(
            self._command(*words), input="", capture_output=True, text=True, timeout=WAIT_S, check=False
        )
        print(f"{self.name} {words}: {done.stdout}{done.stderr}")
        return done.returncode, (done.stdout + done.stderr).strip().rpartition("\n")[2]

    def position(self, term: int) -> tuple[int, ...] | None:
        code, line = self.ask("position", str(term))
        assert code in (0, 3), line
        return None if code else tuple(map(int, line.split()))

    def learn(
        self, master: Node | None, term: int | str = "", *, replicas: str = "", sync: int = 1, **more: str
    ) -> None:
        values = {
            "NODEID": self.nodeid, "REPLICA_IDS": replicas or self.replicas, "REPLICA_SYNC": sync, "TERM": term,
            "MASTER": master.name if master else "", "MASTER_ID": master.nodeid if master else "",
            "MASTER_ADDRESS": master.address if master else "", "MASTER_STATE": "serving" if master else "",
            "SOURCES": self.sources, **{name.upper(): value for name, value in more.items()},
        }  # fmt: skip
        draft = self.instance.environment.with_suffix(".new")
        draft.write_text("".join(f'COROLISTENER_{name}="{value}"\n' for name, value in values.items()))
        draft.replace(self.instance.environment)

    def start(self, role: str, notify: str = "") -> None:
        self.stop()
        with (self.folder / "log").open("ab") as log:
            environment = {"NOTIFY_SOCKET": notify, "PYTHONDONTWRITEBYTECODE": "1"}
            self.unit = subprocess.Popen(self._command(role), stdout=log, stderr=log, env=environment)

    def promote(self, term: int, **told: Any) -> None:
        """Start the service, and wait for its READY=1."""
        self.learn(self, term, **told)
        name = f"coroctl-test-{os.getpid()}"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(f"\0{name}")
            systemd.settimeout(WAIT_S)
            self.start("primary", f"@{name}")
            while (told := systemd.recv(100)) != b"READY=1":
                assert told.startswith(b"STATUS=")

    def stop(self) -> None:
        if self.unit:
            self.unit.terminate()
            self.unit.wait(WAIT_S)

    def crash(self) -> None:
        """Kill all processes, as the guard does."""
        if self.unit:
            self.unit.kill()
            self.unit.wait()
        killed = set()

        def reaped() -> bool:
            killed.update(self.signal_all(signal.SIGKILL))
            return not any(Path(f"/proc/{pid}").exists() for pid in killed)

        until(reaped, WAIT_S, f"the server of {self.name} to end")

    def signal_all(self, number: int) -> list[int]:
        found = sorted(server.processes(self.instance))
        for pid in found:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return found

    def psql(self, statement: str) -> list[str | Path]:
        return [
            PROGRAMS / "psql",
            "-XqAt",
            "-h",
            self.folder,
            "-p",
            str(self.instance.port),
            "postgres",
            "-c",
            statement,
        ]

    def sql(self, statement: str) -> str:
        return as_user(*self.psql(statement))

    def insert(self, *numbers: int, acknowledged: bool = True) -> None:
        mode = "on" if acknowledged else "local"
        self.sql(f"SET synchronous_commit = {mode}; INSERT INTO numbers SELECT unnest(ARRAY{list(numbers)})")

    def numbers(self) -> list[int]:
        return [int(line) for line in self.sql("SELECT * FROM numbers ORDER BY 1").split()]

    def must_have(self, *acknowledged: int) -> None:
        """Check that a master, or a node that has caught up, has just these rows. A missing one is a violation."""
        found = self.numbers()
        must_hold(set(acknowledged) <= set(found), f"{self.name} has the rows {found} instead of {acknowledged}")
        assert found == list(acknowledged), found

    def wait_following(self, master: Node, term: int) -> None:
        """Name the master, and wait until this node streams and has replayed what the master has."""
        self.learn(master, term)
        if not self.unit or self.unit.poll() is not None:
            self.start("standby")
        end = master.sql("SELECT pg_current_wal_flush_lsn()")
        caught_up = f"SELECT count(*) FROM pg_stat_replication WHERE application_name = 'coroctl_{self.nodeid}'"  # noqa: S608
        until(lambda: master.sql(f"{caught_up} AND replay_lsn >= '{end}'") == "1", WAIT_S, "streaming", every_s=0.1)
        self.wait_status(0)

    def wait_status(self, code: int, words: str = "") -> None:
        def shown() -> bool:
            answer = self.ask("status")
            return answer[0] == code and words in answer[1]

        until(shown, WAIT_S, f"status {code} {words} on {self.name}", every_s=0.1)

    def configure(self, *lines: str) -> None:
        with self.instance.config_file.open("a") as file:
            file.writelines(f"{line}\n" for line in lines)

    def findings(self) -> dict[str, str]:
        """Return all findings of a new inspection, also those that `status` reports only when they last."""
        done = subprocess.run(command(__name__, str(self.settings)), capture_output=True, timeout=WAIT_S, check=False)
        assert done.returncode == 0, done.stderr
        found: dict[str, str] = {}
        for kind, text in json.loads(done.stdout):
            found[kind] = f"{found[kind]}; {text}" if kind in found else text
        return found

    def log(self) -> str:
        return (self.folder / "log").read_text() if (self.folder / "log").exists() else ""

    def set_aside(self) -> list[Path]:
        return sorted(self.folder.glob("main.replaced-*"))

    def _command(self, *words: str) -> list[str]:
        return command("coroctl", "postgresql", "--settings", str(self.settings), *words)


@contextlib.contextmanager
def three(folder: Path) -> Iterator[tuple[Node, ...]]:
    """Yield three nodes that are not set up; the first has a database."""
    with socket.create_server(("127.0.38.1", 0)) as probe:
        port = probe.getsockname()[1]
    nodes = tuple(Node(folder, nodeid, port) for nodeid in (1, 2, 3))
    initdb(nodes[0].instance.data)
    try:
        yield nodes
    finally:
        for node in nodes:
            node.signal_all(signal.SIGCONT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                node.signal_all(signal.SIGQUIT)
                node.stop()
            node.crash()
            print(f"--- {node.name}\n{node.log()}")


def set_up_all(nodes: tuple[Node, ...]) -> None:
    nodes[0].set_up(first=True)
    for node in nodes[1:]:
        shutil.copy(nodes[0].instance.secret, node.instance.secret)
        shutil.chown(node.instance.secret, USER)
        node.set_up(first=False)


def start_all(nodes: tuple[Node, ...]) -> tuple[Node, ...]:
    """Make the first node master in term 1, and let the others follow it. The table `numbers` has the row 1."""
    master, *others = nodes
    set_up_all(nodes)
    master.promote(1)
    for node in others:
        node.learn(master, 1)
        node.start("standby")
    master.sql("CREATE TABLE numbers AS SELECT 1 AS number")
    for node in others:
        node.wait_following(master, 1)
    return nodes


if __name__ == "__main__":
    own = Instance.load(Path(sys.argv[1]))
    own.enter()
    print(json.dumps(list(inspection.inspect(own, cluster.read(own)))))
