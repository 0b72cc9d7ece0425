"""Passwords, passphrases, host keys and jump hosts, with a real sshd and coroctl on a pty."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import closing, suppress

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.bench.console_probe import OnAPty

pytestmark = [pytest.mark.lab, pytest.mark.slow]

COROCTL = ("unshare", "--net", sys.executable, "-m", "coroctl", "--host", "node1", "--timeout", "30")
"""Without a network of its own, it reaches only node1, and what lies behind that."""
TYPED = "two wörds$"


@pytest.fixture
def lab(make_lab, tmp_path, monkeypatch):
    lab = make_lab(Wanted(bare=True, nodes=2))
    keys = lab.plan.folder / "ssh"
    (tmp_path / "known").write_text((keys / "known_hosts").read_text())
    (tmp_path / "key").touch(0o600)
    (tmp_path / "key").write_text((keys / "key").read_text())
    (tmp_path / "config").write_text(
        f"Host node1\n ProxyCommand sh {keys}/connect node1\n ProxyUseFdpass yes\n"
        "Host far\n HostName node2\n ProxyJump node1\n"
        f"Host *\n User root\n IdentityFile {tmp_path}/key\n IdentityAgent none\n UserKnownHostsFile {tmp_path}/known\n"
        f" ControlMaster auto\n ControlPersist 20\n ControlPath {tmp_path}/t/%h\n"
    )
    (tmp_path / "t").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "t"))
    monkeypatch.setenv("COROCTL_SSH", f"ssh -F {tmp_path}/config")
    yield lab
    assert not list((tmp_path / "t").iterdir())  # neither a master nor an askpass program


def on_terminal(*words):
    return closing(OnAPty(["sh", "-c", ': <"$(tty)"; exec "$@"', "sh", *COROCTL, *words]))


def unattended(*words):
    return subprocess.run([*COROCTL, *words], input="", capture_output=True, text=True, check=False).stdout


def answer(terminal, question, *texts):
    for text in texts:
        terminal.until(question, 30)
        os.write(terminal.master, f"{text}\n".encode())


def has_shown(terminal, text):
    terminal.read(1)
    with suppress(AssertionError):
        return terminal.first_shown(text)
    return None


def test_nodes_behind_the_first_are_read_with_verified_host_keys_and_a_passphrase(lab, tmp_path):
    said = unattended("check", "-v", "--host", "far")
    assert ("nodes_joined=2" in said, "cannot be read" in said) == (True, False)
    (known := tmp_path / "known").write_text(known.read_text().replace("*", "node1"))
    assert "host key is unknown" in unattended("check", "-v")
    subprocess.run(["ssh-keygen", "-qp", "-P", "", "-N", TYPED, "-f", tmp_path / "key"], check=True)
    with on_terminal("check", "-v") as terminal:
        answer(terminal, b"passphrase", TYPED, TYPED)
        answer(terminal, b"(yes/no", "yes")
        answer(terminal, b"passphrase", TYPED)
        terminal.until(b"nodes_joined=2")
    shown = b"".join(data for _, data in terminal.written).decode()
    assert "cannot be read" not in shown
    assert TYPED not in shown
    assert lab.plan.nodes[1].addresses[0] in known.read_text()


@pytest.mark.long(piece="variants")
def test_passwords_are_asked_for_before_the_console_opens_and_again_on_a_key(lab, tmp_path):
    (tmp_path / "key").unlink()
    script = 'echo "root:$0" | chpasswd -c SHA512; echo PermitRootLogin yes >/etc/ssh/sshd_config.d/root.conf'
    for node in ("node1", "node2"):
        lab.run(node, "sh", "-ec", f"{script}; systemctl restart ssh", TYPED)
    assert "cannot log in without a password" in unattended("check")
    with on_terminal("status") as terminal:
        terminal.until(b"password:")  # and is terminated there
    with on_terminal() as terminal:
        answer(terminal, b"password:", "wrong", TYPED, "")
        terminal.until(b"online", 30)
        os.write(terminal.master, b"\x12")
        terminal.until(b"password:", 30)
        os.write(terminal.master, b"\x03")
        terminal.until(b"connected:", 30)
        os.write(terminal.master, b"\x12")
        answer(terminal, b"password:", TYPED, TYPED)
        lab.until(lambda: has_shown(terminal, "all hosts are connected"), 60, "all to be connected")
