"""What lint says of files that real people have, and of the hosts that they are on (tests/data/real_clusters)."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from coroctl.conf.lint import LocalAddress, LocalFacts, Severity, lint
from tests.conf.samples import GOOD, PACEMAKER, PROXMOX, changed, with_keys

FILES = Path(__file__).parents[1] / "data/real_clusters"
SAID = {
    "f01-to_stderr-on": (),
    "f03-short-token-three-nodes": ("5: warning: token 750 ms",),
    "f04-cluster_uuid": (),
    "m01-secauth-on-udpu": ("5: error: encryption is not supported with udpu",),
    "m02-nodeid-above-65535": tuple(f"{line}: error: nodeid 322122598" for line in (9, 14, 19)),
    "m03-interface-for-a-link-nobody-has": ("5: error: link 1 is set up here, and no node has a ring1_addr",),
    "m04-device-and-uneven-votes": (
        "26: error: with nodes that do not have one vote each",
        "26: error: algorithm ffsplit needs votes: 1",
        "30: error: algorithm ffsplit needs exactly one vote for each node",
    ),
    "m06-two-node-and-tie-breaker": ("20: warning: corosync switches two_node off",),
    "m07-compression-none": ("5: error: knet_compression_model is 'none'",),
    "m08-ip-version-and-addresses": ("21: error: link 0 has IPv4 addresses, and ip_version is ipv6",),
    "m11-blackbox-yes": ("27: error: blackbox is 'yes'",),
    "three-nodes": (),
    "w01-two-nodes-without-two_node": ("18: warning: two nodes without two_node",),
    "w02-ringnumber": ("9: warning: corosync 3 does not read ringnumber: this section is about link 0",),
}
"""The findings of each file, in order: the beginning of each."""


@pytest.mark.parametrize("file", sorted(FILES.glob("*.conf")), ids=lambda file: file.stem)
def test_what_lint_says_of_a_real_file(file: Path) -> None:
    found = [str(finding) for finding in lint(file.read_bytes(), "f")]
    said = SAID[file.stem]
    assert len(found) == len(said), found
    assert all(one.startswith(f"f:{start}") for one, start in zip(found, said, strict=True)), found


NAMES = {"n7": ("127.0.1.1",), "n9": ("10.0.0.9",), "gone": (), "slow": None}
HERE = LocalFacts(
    "n7",
    (LocalAddress("lo", "127.0.0.1", 8), LocalAddress("lo", "127.0.1.1", 8), LocalAddress("eth0", "10.0.0.7", 24)),
    resolve=lambda name: NAMES.get(name, ()),
    size={"/var/log": 4096, "/etc/corosync/authkey": -1, "/short": 3, "/good": 256, "/var/log/cluster": -1}.get,
)
LOG = b"logging {\n  logfile: %s\n}\n"


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (GOOD + LOG % b"/var/log/corosync.log", ""),
        (GOOD + LOG % b"/var/log/cluster/corosync.log", "41: error: the folder '/var/log/cluster' does not exist"),
        (changed("10.0.0.9", "n9"), ""),
        (changed("10.0.0.9", "slow"), ""),
        (changed("10.0.0.9", "gone"), "24: error: this host cannot resolve 'gone'"),
        (changed("10.0.0.7", "n7"), "17: error: 'n7' is 127.0.1.1 on this host, where no other node reaches it"),
        (changed("10.0.0.7", "10.0.0.8"), "17: error: this host does not have its address '10.0.0.8'"),
        (
            with_keys("totem", "secauth: on"),
            "1: error: messages are to be encrypted, and /etc/corosync/authkey is miss",
        ),
        (with_keys("totem", "secauth: on", "keyfile: /short"), "3: error: messages are to be encrypted, and /short is"),
        (with_keys("totem", "secauth: on", "keyfile: /good"), ""),
    ],
)
def test_what_this_host_lacks_for_the_file(data: bytes, said: str) -> None:
    found = [str(finding) for finding in lint(data, "f", HERE)]
    assert len(found) == bool(said), found
    assert all(one.startswith(f"f:{said}") for one in found), found


CHECKED_BY_COROSYNC = {
    "secauth and no hash": (with_keys("totem", "secauth: on", "crypto_hash: none"), "crypto"),
    "join above the default consensus": (with_keys("totem", "join: 5000"), "consensus"),
    "hold too short": (with_keys("totem", "hold: 13"), "token"),
    "merge too short": (with_keys("totem", "merge: 29"), "token"),
    "short key in the file": (with_keys("totem", "secauth: on", "key: abc"), "keyfile"),
    "udp without any multicast address": (changed("knet", "udp", changed("cluster_name: VMmanager", "")), "multicast"),
    "mcastaddr that is none": (
        with_keys("totem", "interface {", "mcastaddr: 10.1.1.1", "}", data=changed("knet", "udp")),
        "multicast",
    ),
    "IPv6 on udp": (
        changed("knet", "udp", GOOD.replace(b"ring0_addr: 10.0.0.", b"ring0_addr: fd00::")),
        "families",
    ),
    "links of other numbers": (
        changed("10.0.0.7", "10.0.0.7\n ring1_addr: 10.1.0.7", changed("10.0.0.9", "10.0.0.9\n ring2_addr: 10.2.0.9")),
        "links",
    ),
    "priority": (GOOD + b"system {\n  priority: high\n}\n", "value"),
    "empty logfile": (GOOD + b"logging {\n  logfile:\n}\n", "value-missing"),
    "device with too many votes": (
        with_keys("quorum", "device {", "model: net", "votes: 2", "}"),
        "device",
    ),
    "odd tie breaker": (with_keys("quorum", "auto_tie_breaker: 1", "last_man_standing: 1"), "tie-breaker"),
}  # fmt: skip


@pytest.mark.parametrize("name", CHECKED_BY_COROSYNC)
def test_what_corosync_refuses_is_an_error(name: str) -> None:
    """Each was given to corosync 3.1.7: ``corosync -t`` or a start failed."""
    data, code = CHECKED_BY_COROSYNC[name]
    assert code in {finding.code for finding in lint(data) if finding.severity is Severity.ERROR}, lint(data)


@pytest.mark.parametrize(
    "lines",
    [
        "syslog_facility: user", "syslog_priority: WARNING", "logfile_priority: error", "to_file: no", "debug: trace",
        "logging_daemon {\n name: other\n debug: yes\n }",
    ],
)  # fmt: skip
def test_what_corosync_takes_is_no_error(lines: str) -> None:
    assert lint(GOOD + f"logging {{\n {lines}\n}}\n".encode()) == ()


def test_keys_of_older_releases_are_told_in_one_line() -> None:
    old = b"compatibility: whitetank\nservice {\n  name: pacemaker\n  ver: 0\n}\n"
    [finding] = lint(with_keys("totem", "vsftype: none", "rrp_mode: none") + old)
    assert finding.message == "corosync 3 does not use service, compatibility, totem.vsftype, totem.rrp_mode"


@pytest.mark.parametrize("data", [PROXMOX, PACEMAKER])
def test_nodes_without_names_are_one_finding(data: bytes) -> None:
    nameless = b"\n".join(line for line in data.split(b"\n") if b" name: " not in line)
    assert [finding.code for finding in lint(nameless)] == ["name-missing"]


@pytest.mark.parametrize(("zone", "errors"), [("%eth0", 0), ("%2", 0), ("", 0), ("%eth1", 1)])
def test_a_link_local_address_is_found_on_its_device(zone: str, errors: int) -> None:
    data = re.sub(rb"(ring0_addr: )10\.0\.0\.(\d+)", rb"\1fe80::\2" + zone.encode(), GOOD)
    here = HERE._replace(addresses=(*HERE.addresses, LocalAddress("eth0", "fe80::7", 64)))
    assert [finding.code for finding in lint(data, "f", here)] == ["own-address"] * errors


def test_a_host_with_another_nodes_name_is_told_so():
    [finding] = lint(GOOD, "f", HERE._replace(hostname="n9"))
    assert "it has the address of 'n7', but the host name 'n9' of another node" in str(finding)
