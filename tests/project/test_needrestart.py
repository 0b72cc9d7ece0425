"""needrestart leaves corosync and our units alone while coroctl is installed. Perl reads the file as it would."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
DEFERRED = "my %nrconf; eval shift; die $@ if $@; my $rc = $nrconf{override_rc};"
DEFERRED += " for my $unit (@ARGV) { say $unit if grep { $unit =~ $_ && !$rc->{$_} } keys %$rc }"


@pytest.mark.parametrize("installed", [True, False])
def test_which_restarts_are_deferred(tmp_path, installed):
    if installed:
        (tmp_path / "corolistener").touch()
    units = (*ROOT.glob("packaging/systemd/*.service"), *ROOT.glob("coroctl/recipes/*/coroctl-*.service"))
    ours = ["corosync.service", *(unit.name for unit in units if unit.name != "coroctl-watch.service")]
    others = ["corosync-qnetd.service", "coroctl-watch.service"]
    text = (ROOT / "packaging/needrestart.conf").read_text().replace("@BIN@", str(tmp_path))
    said = subprocess.check_output(["perl", "-E", DEFERRED, text, *ours, *others], text=True)
    assert said.split() == (ours if installed else [])
