"""The recipe's lines in pg_hba.conf follow the nodes, and everything else in the file stays."""

from __future__ import annotations

import pytest

from coroctl.recipes.postgresql.access import hba
from coroctl.recipes.postgresql.cluster import Cluster

USERS = "host all all all scram-sha-256 # caf\udce9"
WIDE = hba.set_up(USERS, "postgres")
TWO = Cluster(1, (1, 2), sources={1: ("10.0.0.1",), 2: ("10.0.0.2", "fd00::2")})
NARROW = hba.updated(WIDE, TWO)


def admitted(text, database="replication"):
    rows = (line.split() for line in text.splitlines())
    return [row[3] for row in rows if row[:3] == ["host", database, "coroctl_replication"] and row[4] != "reject"]


def test_the_lines_are_narrowed_only_when_every_node_has_reported():
    assert admitted(NARROW) == admitted(NARROW, "postgres") == ["10.0.0.1/32", "10.0.0.2/32", "fd00::2/128"]
    assert NARROW.endswith(f"reject\n\n{USERS}")
    assert hba.updated(WIDE, TWO._replace(replicas=(1, 2, 3))) == hba.updated(WIDE, Cluster()) == WIDE
    assert hba.updated(NARROW, TWO) == hba.updated(NARROW, Cluster()) == hba.set_up(NARROW, "postgres") == NARROW


def test_a_silent_node_keeps_its_lines_while_others_come_and_go():
    changed = hba.updated(NARROW, Cluster(3, (2, 3), sources={3: ("10.0.0.3",)}))
    assert admitted(changed) == ["10.0.0.2/32", "fd00::2/128", "10.0.0.3/32"]


@pytest.mark.parametrize(("listed", "address"), [("10.0.0.3", "10.0.0.3/32"), ("localhost", "127.0.0.1/32")])
def test_a_new_node_that_reports_nothing_is_admitted_from_its_listed_address(listed, address):
    changed = hba.updated(NARROW, TWO._replace(replicas=(1, 2, 3), addresses={3: listed}))
    assert address in admitted(changed)
    assert address in admitted(changed, "postgres")


def test_line_endings_are_kept():
    assert hba.updated(WIDE.replace("\n", "\r\n"), TWO) == NARROW.replace("\n", "\r\n")


@pytest.mark.parametrize(
    "text",
    [
        WIDE.replace("  all  ", "  10.0.0.0/24  "),
        WIDE.replace("host  ", "hostssl"),
        WIDE.replace("256\n", "256 # behind NAT\n"),
        NARROW.replace("host  ", "hostssl"),
        NARROW.replace("host  ", "hostssl", 1),
        NARROW.replace("10.0.0.1/32", "10.0.0.0/24"),
    ],
    ids=range(6),
)
def test_edited_lines_stay_and_get_no_wider_ones_beside_them(text):
    assert hba.updated(text, TWO) == text
    assert admitted(hba.set_up(text.replace(hba.BEGIN, ""), "postgres")) == admitted(text)


def test_a_mistyped_address_is_left_to_postgresql():
    text = NARROW.replace("10.0.0.2/32", "10.0.0.256/32")
    assert hba.updated(text, TWO._replace(sources={1: ("10.0.0.1",)})) == text
