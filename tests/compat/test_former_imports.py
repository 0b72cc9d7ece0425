"""The import paths of release 0.1 work, and nothing else loads them."""

import json
import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path

import pytest

import coroctl_widgets
from coroctl import errors
from coroctl.actions import Seen
from coroctl.client import Client, NoDaemon, Outcome
from coroctl.corosync import socket_owner
from coroctl.corosync.cmap import Cmap
from coroctl.corosync.library import check
from coroctl.lab import lab, lifecycle

TOP = Path(__file__).parents[2]
FORMER = r"coroctl\.(corosync|client|actions|lab\.(fixtures|handle|lab))\b|coroctl_widgets\.legacy"
ERRORS = "BadArgument CorosyncBusy CorosyncDenied CorosyncError CorosyncLost LibraryMissing LibraryTooOld NoSuchKey"


def test_the_console_loads_none_of_them():
    probe = "import sys, coroctl.cli.main, coroctl.tui.app; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", probe], text=True).split()
    assert "coroctl_widgets.table.live_table" in loaded
    assert [name for name in loaded if re.match(FORMER, name)] == []


def test_no_source_takes_a_former_name_from_a_module_that_loads_it_on_demand():
    """The import contracts see modules, not names."""
    homes = {name: getattr(coroctl_widgets, name).__module__ for name in coroctl_widgets.__all__}
    names = "|".join([*(name for name, home in homes.items() if re.match(FORMER, home)), *ERRORS.split()])
    taken = re.compile(rf"from (coroctl_widgets|coroctl\.errors) import (\([^)]*|.*)\b({names})\b")
    files = [*(TOP / "coroctl").rglob("*.py"), *(TOP / "widgets").rglob("*.py")]
    assert [file for file in files if taken.search(file.read_text())] == []


@pytest.mark.parametrize("name", [*ERRORS.split(), "ConfigError", "LabError"])
def test_the_former_errors_are_errors_of_coroctl(name):
    assert issubclass(getattr(errors, name), errors.CoroctlError)


def test_the_bindings_raise_those_errors():
    with pytest.raises(errors.CorosyncBusy, match="quorum_trackstart"):
        check(6, "quorum_trackstart")
    assert not hasattr(errors, "CorosyncOther")


def test_the_bindings_do_not_connect_to_another_users_process(monkeypatch):
    monkeypatch.setattr(socket_owner, "_owner", lambda _: (4711, 54321))
    monkeypatch.setattr("coroctl.corosync.library.Library._look_up", lambda *_: pytest.fail)
    monkeypatch.setattr("coroctl.corosync.cmap._LIBRARY._functions", {})
    with pytest.raises(errors.CorosyncLost, match=r"^cmap_initialize: process 4711 of user 54321"):
        Cmap.initialize()


def exchange(path, call, result):
    """Answer one request on a socket. Return the request, and what the call made of the answer."""
    with socket.socket(socket.AF_UNIX) as server, ThreadPoolExecutor() as pool:
        server.settimeout(60)
        server.bind(str(path))
        server.listen()
        called = pool.submit(call)
        with server.accept()[0] as connection, connection.makefile() as lines:
            request = json.loads(lines.readline())
            connection.sendall(json.dumps({"v": 1, "id": request["id"], "result": result}).encode() + b"\n")
        return request, called.result()


def test_the_client(public):
    client = Client(str(public))
    with pytest.raises(NoDaemon):
        client.machines()
    request, answer = exchange(public / "status.sock", lambda: client.machines(60), {"machines": []})
    assert (request["verb"], answer) == ("machines", {"machines": []})
    done = {"verdict": "ok", "why": ""}
    request, answer = exchange(public / "control.sock", lambda: client.change("suspend", 3, Seen(2, 5, "ab")), done)
    assert (request["verb"], request["node"], request["term"], answer) == ("suspend", 3, 2, Outcome("ok", ""))


def test_the_client_reports_a_refusal(public):
    Client(str(public)).tell_refused("promote")  # nobody listens
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as server:
        server.bind(str(public / "refused.sock"))
        Client(str(public)).tell_refused("promote", "fe80::1%eth0")
        assert server.recv(100, socket.MSG_DONTWAIT) == b"1 promote fe80::1"


def test_a_lab_is_wanted_with_the_former_names(monkeypatch):
    monkeypatch.setattr(lifecycle, "up", lambda wanted, **_: wanted)
    assert lab.up(lab.Wanted(nodes=5, machines=2)) == lifecycle.Wanted(nodes=5, vms=2)


def test_the_fence_mode_of_a_lab_is_in_its_former_place():
    assert import_module("coroctl.lab.fencing").Mode is import_module("coroctl.lab.fencing.fencing").Mode


def test_the_plugin_has_its_fixtures():
    assert {"make_lab", "three_nodes"} <= vars(import_module("coroctl.lab.fixtures")).keys()
