"""Reading real nodes through a real sshd: what a stand-in for ssh cannot show."""

from __future__ import annotations

import shlex
import subprocess
import sys

import pytest

from coroctl.lab import ssh
from coroctl.lab.lifecycle import Wanted
from coroctl.model import Availability, Source
from coroctl.sources.remote.feed import RemoteFeed
from tests.lab.marks import VARIANT
from tests.sources.remote.fake_ssh import availability, until

pytestmark = [pytest.mark.lab, pytest.mark.slow]

WATCHER = """
import sys
from coroctl.sources.remote.feed import RemoteFeed
RemoteFeed(["node1"], ssh=sys.argv[1:]).wait(60)
print(flush=True)
input()
"""


def command(lab):
    return shlex.split(ssh.command(lab.plan))


def all_answer(answers):
    return [one.snapshot and one.snapshot.availability for one in answers] == [Availability.ANSWERED] * 3


@pytest.mark.parametrize(
    ("wanted", "source"),
    [(Wanted(bare=True), Source.COMMANDS), pytest.param(Wanted(ssh=True), Source.COROSYNC, marks=VARIANT)],
)
def test_faults_are_shown_and_nothing_is_left_on_the_nodes(make_lab, wanted, source):
    lab = make_lab(wanted)
    lab.run("node1", "rm", "-f", "/run/coroctl-links.json")
    with RemoteFeed(["node1"], ssh=command(lab)) as feed:
        assert {one.snapshot.source for one in until(feed, all_answer)} == {source}
        lab.freeze("node1", "corosync")
        until(feed, availability(Availability.SILENT))
        lab.thaw("node1", "corosync")
        lab.freeze("node3")
        until(feed, lambda answers: answers[2].problem and answers[2].problem.code == "no-answer")
        lab.thaw("node3")
        until(feed, all_answer)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", WATCHER, *command(lab)], **pipes) as watcher:
        watcher.stdout.readline()
        lab.freeze("node1", "corosync")
        watcher.kill()
    lab.until(lambda: lab.ask("node1", "pgrep", "-x", "sh|coroctl|corosync-cmapct").returncode == 1, 30, "the end")
    assert lab.ask("node1", "test", "-e", "/run/coroctl-links.json").returncode == 1


def test_the_reasons_of_a_real_ssh_are_understood(make_lab):
    lab = make_lab(Wanted(bare=True, nodes=1))
    lab.run("node1", "useradd", "-p", "*", "-s", "/bin/bash", "plain")
    lab.run("node1", "useradd", "-p", "*", "-s", "/usr/sbin/nologin", "barred")

    def problem(destination, *options):
        with RemoteFeed([destination], ssh=[*command(lab), *options]) as feed:
            feed.wait(60)
            return feed.answers()[0].problem.code

    assert problem("plain@node1") == "denied"
    assert problem("barred@node1") == "no-shell"
    assert problem("unknown@node1") == "login-refused"
    assert problem("node1", "-oUserKnownHostsFile=/dev/null") == "host-key-unknown"
    lab.run("node1", "systemctl", "stop", "ssh")
    assert problem("node1") == "unreachable"
