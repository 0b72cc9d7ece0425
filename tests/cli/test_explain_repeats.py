"""``coroctl explain`` groups equal messages, and says when their number changes the meaning."""

from __future__ import annotations

import json
import re
import signal
import subprocess
import sys
import time

import pytest

from coroctl.analysis.history.lines import tally
from coroctl.cli.main import main
from coroctl_widgets.logfile import times

START = 1_790_000_000
DOWN = "corosync[7]: [KNET  ] link: host: 2 link: 0 is down"
LOST = "corosync[7]: [QUORUM] This node is within the non-primary component and will NOT provide any services."


def line(second, text=DOWN, host="node1"):
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S+00:00', time.gmtime(START + second))} {host} {text}"


@pytest.fixture
def run(capsys):
    def run(lines, *options):
        assert main(["explain", *options, "\n".join(lines)]) == 0
        out = capsys.readouterr().out.splitlines()
        return [json.loads(one) for one in out] if "--json" in options else out

    return run


def test_a_flood_is_explained_once_and_counted(run):
    out = run([line(n, f"corosync[7]: [TOTEM ] Retransmit List: {n:x}") for n in range(300)])
    assert re.findall(r"(\d+) times so far", "\n".join(out)) == ["2", "3", "4", "5", "65", "125", "185", "245"]
    assert len(out) == 14
    assert "one line a minute" in out[5]
    assert out[-1].startswith(f"    300 times from {line(0).split()[0]} to {line(299).split()[0]}.")
    assert "sustained packet loss" in out[-1]


def test_every_loss_of_quorum_is_shown_with_its_number(run):
    lines = [line(n * 15, LOST) for n in range(20)]
    assert run(lines)[2:-4] == [f"{one}  ({n} times so far)" for n, one in enumerate(lines, 1)][1:]


def test_a_message_is_shown_again_after_a_pause(run):
    out = run([line(second) for second in [0] * 50 + [10]])
    assert out[-5] == f"{line(10)}  (51 times so far)"


def test_lines_without_times_are_paced_by_their_arrival():
    counts = tally.Tally(START)
    due = [counts.add(DOWN, START + second)[1].is_due for second in [0] * 6 + [10]]
    assert due == [True] * 5 + [False, True]


def test_ctrl_c_ends_a_followed_stream_with_the_counts():
    command = [sys.executable, "-m", "coroctl", "explain"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    inherited = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job would pass on SIG_IGN
    try:
        process = subprocess.Popen(command, text=True, **pipes)
    finally:
        signal.signal(signal.SIGINT, inherited)
    with process:
        print(*[line(0)] * 30, line(1, LOST), sep="\n", file=process.stdin, flush=True)
        next(one for one in process.stdout if "has no quorum" in one)
        process.send_signal(signal.SIGINT)
        out = process.stdout.read().splitlines()
        assert (process.wait(), process.stderr.read()) == (130, "")
    assert out[-3:-1] == ["Repeated messages:", line(0)]
    assert out[-1].startswith("    30 times at ")


@pytest.mark.parametrize(
    "form",
    [
        "Sep 21 10:06:{}",
        "Sep 21 10:06:{}.120",
        "Sep 21 10:06:{},120",
        "2026-09-21T10:06:{}.123456+02:00",
        "2026-09-21 10:06:{} -07:30",
        "2026-09-21T10:06:{}Z",
        "Mon 2026-09-21 10:06:{} CEST",
        "17899999{}.250000",
    ],
)
def test_each_line_of_a_minute_has_its_own_time(form):
    counts = tally.Tally(START)
    for second in ("00", "07", "59", "60"):
        text = f"{form.format(second)} node1 {DOWN} since 01:02:03"
        group = counts.add(text)[1]
        assert (group.host, group.last) == ("node1", (times.at_start(text, START)[0], form.format(second)))


@pytest.mark.parametrize(("count", "apart", "flaps"), [(4, 10, False), (5, 10, True), (50, 86400, False)])
@pytest.mark.parametrize("order", [list, reversed])
def test_only_many_in_a_short_time_are_flapping(run, count, apart, flaps, order):
    (group,) = run(order([line(n * apart) for n in range(count)]), "--summary", "--json")
    assert (group["count"], group["first"], group["last"]) == (count, START, START + (count - 1) * apart)
    assert ("flapping" in (group["often"] or "")) == flaps


@pytest.mark.parametrize(
    "form",
    [
        lambda host: line(0, host=host),
        lambda host: line(0, host=host).replace("+00:00", ""),
        lambda host: f"{host} | Dec 21 10:06:01 {DOWN}",
        lambda host: f"Dec 21 10:06:01.120 [7] {host} corosync info    [KNET  ] link: host: 2 link: 0 is down",
        lambda host: json.dumps({"__REALTIME_TIMESTAMP": f"{START}000000", "_HOSTNAME": host, "MESSAGE": DOWN}),
    ],
)
def test_one_failure_that_many_nodes_log_is_not_a_repeat(run, form):
    hosts = [f"node{n}" for n in range(8)]
    groups = run(map(form, hosts), "--summary", "--json")
    assert [(group["host"], group["count"], group["often"]) for group in groups] == [(one, 1, None) for one in hosts]


def test_other_links_are_other_messages(run):
    assert len(run([line(0), line(1, DOWN.replace("link: 0", "link: 1"))], "--summary", "--json")) == 2


def test_the_counts_of_syslog(run):
    text = "[TOTEM ] A new membership (1.2a) was formed. Members"
    lines = [
        line(0, f"corosync[7]: {text}"),
        line(1, f"corosync[7]: message repeated 20 times: [ {text}]"),
        line(2, "last message repeated 300 times"),
        line(3, "last message repeated 4000 times", host="node2"),
        line(4, "cron[9]: something else"),
        line(5, "last message repeated 50000 times"),
    ]
    (group,) = run(lines, "--summary", "--json")
    assert (group["id"], group["count"], group["last"]) == ("membership-unchanged", 321, START + 2)
    assert [one["repeats"] for one in run(lines, "--json")] == [1, 20]


def test_lines_without_times_are_counted_but_have_no_rate(run):
    assert run([DOWN] * 9, "--summary")[1] == "    9 times."


def test_the_number_of_groups_is_bounded(run, monkeypatch):
    monkeypatch.setattr(tally, "MOST_GROUPS", 2)
    groups = run([line(0, host=f"node{n}") for n in range(20)], "--summary", "--json")
    assert [(group["count"], group["often"]) for group in groups] == [(1, None), (1, None), (18, None)]
