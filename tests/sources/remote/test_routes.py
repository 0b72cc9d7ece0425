"""The command lines of ssh, checked with the real ``ssh -G``, and the meaning of its messages."""

from __future__ import annotations

import subprocess

import pytest

from coroctl.catalogue import hosts
from coroctl.errors import CoroctlError
from coroctl.sources.managers.proxmox import script
from coroctl.sources.remote.transport import lookup
from coroctl.sources.remote.transport.lookup import configured, routes_like
from coroctl.sources.remote.transport.route import THIS_HOST, Route, checked, ending
from tests.proxmox_recordings import Recording

CONFIG = """\
Host first
    HostName 192.0.2.1
    Port 2222
    ProxyJump me@gate.invalid:2200
    IdentityFile "/keys/my key"
Host own
    User other
    Port 2223
Host proxied
    ProxyCommand nc %h %p
Host *
    IgnoreUnknown UseKeychain
    UseKeychain yes
    SessionType none
    StdinNull yes
    ForkAfterAuthentication yes
    RemoteCommand tmux attach
    RequestTTY force
    LocalForward 8006 localhost:8006
    ControlMaster auto
"""
needs_ssh = pytest.mark.needs("ssh")


@pytest.fixture
def first(tmp_path):
    (tmp_path / "config").write_text(CONFIG)
    return Route("admin@first", ("ssh", "-F", str(tmp_path / "config")))


def settings(route):
    program, *words = route._replace(proxy=()).script_command()
    printed = subprocess.run([program, "-G", *words], capture_output=True, text=True, check=True).stdout
    return dict(line.split(" ", 1) for line in printed.splitlines())


@needs_ssh
def test_the_users_configuration_cannot_make_the_connection_interactive(first):
    found = settings(first)
    assert [found[key] for key in ("batchmode", "requesttty", "controlmaster")] == ["yes", "false", "false"]
    assert not {"remotecommand", "localforward"} & found.keys()
    assert found["stricthostkeychecking"] == "ask"
    assert [found[key] for key in ("sessiontype", "stdinnull", "forkafterauthentication")] == ["default", "no", "no"]
    assert found["updatehostkeys"] == "false"


@needs_ssh
def test_an_ssh_that_lacks_an_option_ignores_it(first):
    program, *words = first.script_command()
    words = [word.replace("RemoteCommand", "NotInventedYet") for word in words[:-1]]
    assert subprocess.run([program, "-G", *words], capture_output=True, check=False).returncode == 0


@needs_ssh
def test_a_jump_host_is_not_inherited_by_itself_or_over_a_proxy_command(first):
    routes = routes_like(first, ["gate.invalid", "proxied", "other"])
    assert [settings(route).get("proxyjump") for route in routes] == [None, None, "me@gate.invalid:2200"]
    assert [route.jump for route in routes] == ["", "", configured(first).jump] == ["", "", "me@gate.invalid:2200"]


@needs_ssh
def test_a_proxmox_node_knows_the_keys_of_its_neighbours(first, tmp_path, monkeypatch):
    monkeypatch.setattr(lookup, "_proxmox_keys", lambda _period: script.host_key_files(tmp_path))
    (keys := Recording("healthy").write(tmp_path) / "etc/pve/nodes/pve2/ssh_known_hosts").parent.mkdir()
    keys.touch()
    here = first._replace(destination=THIS_HOST)
    found = [settings(route) for route in routes_like(here, ["pve2", "192.0.2.2"])]
    assert [(one["hostkeyalias"], one["globalknownhostsfile"]) for one in found] == [("pve2", str(keys))] * 2
    others = [*routes_like(here, ["pve3"]), *routes_like(first, ["pve2"]), *routes_like(here, ["pve2/.", "192.0.2.2"])]
    assert ["hostkeyalias" in settings(route) for route in others] == [False] * 3


@needs_ssh
def test_other_nodes_inherit_what_is_not_configured_for_them(first):
    routes = routes_like(first, ["own", "", "2001:db8::2", "fe80::1%$(x)", "-x", "a b", "own\n"])
    keys = ("hostname", "user", "port", "proxyjump", "identityfile")
    assert [[settings(route)[key] for key in keys] for route in routes] == [
        ["own", "other", "2223", "me@gate.invalid:2200", "/keys/my key"],
        ["2001:db8::2", "admin", "2222", "me@gate.invalid:2200", "/keys/my key"],
    ]


@pytest.mark.parametrize("destination", ["", "-oProxyCommand=x", "root@", "root@-x", "a b", "a;b", "a\n", "root@a:22"])
def test_what_is_no_destination_is_refused(destination):
    with pytest.raises(CoroctlError, match="is not a host"):
        checked(destination)


@pytest.mark.parametrize("destination", ["ssh://root@a:22", "2001:db8::22", "root@::1"])
def test_a_colon_is_allowed_in_a_uri_and_an_ipv6_address(destination):
    assert checked(destination) == destination


@pytest.mark.parametrize(
    ("said", "code"),
    [
        ("ssh: connect to host a port 22: Connection refused", "unreachable"),
        ("ssh: connect to host a port 22: Permission denied", "unreachable"),
        ("Connection timed out during banner exchange", "unreachable"),
        ("Host key verification failed.", "host-key-unknown"),
        ("@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\nHost key verification failed.", "host-key-changed"),
        ("me@gate: Permission denied (publickey).\nConnection closed by UNKNOWN port 65535", "jump-refused"),
        (
            "Permission denied (publickey).\nssh_exchange_identification: Connection closed by remote host",
            "jump-refused",
        ),
        ("me@a: Permission denied (publickey).", "login-refused"),
        ("Received disconnect from 192.0.2.1 port 22:2: Too many authentication failures", "login-refused"),
        ("channel 0: open failed: connect failed: Name or service not known\nstdio forwarding failed", "unresolved"),
    ],
)
def test_the_reason_is_found_in_the_messages(said, code):
    cause = ending(said.splitlines(), 255, has_started=False)
    assert cause.code == code
    assert "{" not in hosts.sentence(cause) + hosts.advice(cause)


@needs_ssh
def test_advice_names_a_discovered_host_with_the_user_and_port_that_it_has_inherited(first):
    routes = [first, *routes_like(first, ["node2", "fd00::2", "own"]), *routes_like(Route("admin@x", first.ssh), ["y"])]
    expected = ["admin@first", "ssh://admin@node2:2222", "ssh://admin@[fd00::2]:2222", "own", "admin@y"]
    assert [checked(route.as_host) for route in routes] == expected
