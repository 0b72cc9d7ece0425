"""When ``watch --verdict`` sends a message, how a chat gets it, and the file of ``watch --options``."""

import re
from pathlib import Path

import pytest

from coroctl.analysis.alarms import all_alarms
from coroctl.cli.main import main
from coroctl.cli.notifications.options import Options, completed
from coroctl.cli.notifications.verdicts import RESTLESS_LOOKS, STEADY_LOOKS, Verdicts
from coroctl.cli.notifications.webhook import chat_message
from coroctl.model import NodeStatus, Trouble
from tests.alarms.build import NOW, ONE, SERVED, TWO, WELL, changed

TEMPLATE = (Path(__file__).parents[2] / "packaging/watch.toml").read_text()
GONE = changed(TWO, status=NodeStatus.LEFT, links=())
WORSE = GONE._replace(mastership=SERVED._replace(alarms=(Trouble("", code="STATE_LOST"),)))
MINOR = WELL._replace(mastership=SERVED._replace(warnings=(Trouble("", code="EDIT_OVERWRITTEN"),)))
CALM = [WELL] * STEADY_LOOKS


@pytest.mark.parametrize(
    ("snapshots", "words"),
    [
        pytest.param([GONE] * 40, ["AT RISK"], id="broken at startup"),
        pytest.param([GONE] * 20 + [WORSE] * 20, ["AT RISK"] * 2, id="it becomes critical"),
        pytest.param([WORSE] * 20 + [GONE] * 20, ["AT RISK"], id="it is no longer critical"),
        pytest.param([MINOR] * 20 + CALM, ["SERVING"] * 2, id="a reported warning is over"),
        pytest.param(CALM + [MINOR] * 20 + CALM, ["SERVING"], id="an unreported warning is over"),
        pytest.param([*CALM, GONE] * 20, ["SERVING"], id="single looks"),
        pytest.param(CALM + [GONE, WELL] * RESTLESS_LOOKS + CALM, ["SERVING", "AT RISK", "SERVING"], id="flapping"),
    ],
)
def test_which_verdicts_are_sent(snapshots, words):
    verdicts = Verdicts()
    taken = [verdicts.take(snapshot, all_alarms(snapshot, NOW)) for snapshot in snapshots]
    assert [message.verdict.word for message in taken if message] == words


@pytest.mark.parametrize(
    ("masters", "changes"),
    [
        pytest.param([ONE, TWO, ONE], ["", "n1 to n2", "n2 to n1"], id="there and back"),
        pytest.param([ONE, None, TWO], ["", "", "n1 to n2"], id="after an outage"),
        pytest.param([ONE, None, ONE], ["", "", ""], id="the same master returns"),
        pytest.param([None, TWO], ["", ""], id="no former master is known"),
    ],
)
def test_a_message_says_how_the_master_has_changed(masters, changes):
    verdicts = Verdicts()
    snapshots = [WELL._replace(mastership=SERVED._replace(master=master)) for master in masters]
    taken = [verdicts.take(snapshot, all_alarms(snapshot, NOW)) for snapshot in snapshots for _ in range(STEADY_LOOKS)]
    assert [str(message).partition("; the master changed from ")[2] for message in taken if message] == changes


def test_a_text_mentions_nobody_in_a_chat():
    text = chat_message(["<!channel> & @all", "", "root@n1's\x1b"])["text"]
    assert text == "&lt;!channel&gt; &amp; @\u200ball\nroot@n1's\\x1b"


def test_the_examples_in_the_installed_file_work_and_the_command_line_wins(tmp_path):
    file = tmp_path / "watch.toml"
    file.write_text(re.sub(r"(?m)^#(?=\w)", "", TEMPLATE))
    found = completed(Options(None, "http://other/", verdict=False), file)
    assert found == (Path("/usr/local/sbin/mail-the-alarm"), "http://other/", True)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (TEMPLATE, ": set exec or webhook"),
        ("webhook = https://h/sesame", ":1: not TOML"),
        ('webhook = "h/sesame"', ":1: webhook: the URL does not begin"),
        ('webhook = ["https://h/sesame"]', ":1: webhook must be one URL"),
        ('\nwebook = "https://h/sesame"', ":2: unknown option"),
        ('exec = "mail"', ":1: exec must be one absolute path"),
        ('verdict = "false"', ":1: verdict must be true or false"),
        pytest.param('webhook = "https://h/sesame"'.ljust(256 * 1024 + 1), ": the file is larger", id="too large"),
    ],
)
def test_a_wrong_file_is_refused_without_its_secret(tmp_path, capsys, text, reason):
    file = tmp_path / "watch.toml"
    file.write_text(text)
    assert main(["watch", "--options", str(file)]) == 1
    said = capsys.readouterr().err
    assert f"{file}{reason}" in said
    assert "sesame" not in said
