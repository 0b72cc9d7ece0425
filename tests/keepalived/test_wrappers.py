"""The scripts run what keepalived would run."""

import os
import subprocess

import pytest

from coroctl.setup.keepalived.translation import wrappers
from coroctl.setup.keepalived.translation.wrappers import Command
from tests.keepalived.samples import instance, translated
from tests.somebody import as_root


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


def test_the_commands_can_be_read_back():
    command = Command(("sh", "-c", "[ a ] || run 'b' || exit"))
    for script in (wrappers.check([command]), wrappers.hook([("promote", command)])):
        assert [tuple(words) for _, words in wrappers.commands_in(script)] == [command.words]


@pytest.mark.needs("pgrep")
@pytest.mark.parametrize(
    ("lines", "passes"),
    [
        ("process {name}", True),
        ("process {name}\nquorum 2", False),
        ("process {name}\nquorum_max 1", True),
        ("process {name}\nquorum_max 0", False),
        ("process {name}.*", False),
        ("process {path}\nfull_command", True),
        ("process {path} -u", False),
        ("process {path} -u\nparam_match partial", True),
        ("process {path} -\nparam_match initial", True),
    ],
)
def test_a_tracked_process_is_found_as_keepalived_finds_it(tmp_path, lines, passes):
    path = tmp_path / f"c++{os.getpid()}"
    path.symlink_to("/bin/cat")
    tracker = f"vrrp_track_process up {{\n{lines.format(name=path.name, path=path)}\n}}"
    [command] = translated(tracker + instance("track_process { up }")).checks
    with subprocess.Popen([path, "-u", "-"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"x")
        process.stdout.read(1)
        assert (subprocess.run(command.words, capture_output=True).returncode == 0) == passes
