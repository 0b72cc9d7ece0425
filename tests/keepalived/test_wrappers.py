"""The scripts run what keepalived would run."""

import os
import subprocess

import pytest

from coroctl.conf.keepalived import wrappers
from coroctl.conf.keepalived.wrappers import Command
from tests.keepalived.samples import instance, translated

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the user")


def ran(script, **variables):
    done = subprocess.run(["sh", "-c", script], env={**os.environ, **variables}, capture_output=True, text=True)
    return done.returncode, done.stdout.splitlines()


@as_root
@pytest.mark.parametrize(
    ("written", "arguments"),
    [
        ('"echo a  b"', ["a", "b"]),
        ("'echo \"a  b\"c'", ["a  bc"]),
        ("\"echo '' $HOME `id` * a;b\"", ["", "$HOME", "`id`", "*", "a;b"]),
        (r'"echo \"it\\' + r"""'s\" a\\ b" """, ["it's", "a b"]),
    ],
)
def test_arguments_arrive_as_keepalived_splits_them(written, arguments):
    [command] = translated(f"vrrp_script up {{\nscript {written}\n}}" + instance("track_script { up }")).checks
    printing = command._replace(words=("printf", r"%s\n", *command.words[1:]))
    assert ran(wrappers.check([printing])) == (0, arguments)


@as_root
def test_the_check_ends_at_the_first_failure_and_never_falls_back_to_root():
    user, group = Command(("id", "-un"), ("nobody",)), Command(("id", "-Gn"), ("nobody", "daemon"))
    assert ran(wrappers.check([user, group, Command(("sh", "-c", "exit 3")), user])) == (3, ["nobody", "daemon"])
    code, said = ran(wrappers.check([user._replace(account=("no such user",))]))
    assert (code != 0, said) == (True, [])


@as_root
def test_the_hook_runs_all_commands_of_its_event():
    script = wrappers.hook([("promote", Command(("false",))), ("promote", Command(("echo", "up")))])
    assert ran(script, COROLISTENER_EVENT="promote") == (1, ["up"])
    assert ran(script, COROLISTENER_EVENT="alarm") == (0, [])
