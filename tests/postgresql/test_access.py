"""What the standbys' role may do, from where it may log in, and how TLS protects it."""

from __future__ import annotations

import shutil

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import upstream
from coroctl.recipes.postgresql.access import tls
from tests.postgresql.nodes import WAIT_S, as_user, start_all

pytestmark = pytest.mark.slow

BOTH = "1=127.0.0.1,127.0.38.1 2=127.0.0.1,127.0.38.2"


def report(nodes, sources, replicas="1 2"):
    for node in nodes:
        node.sources = sources
        node.learn(nodes[0], 1, replicas=replicas)


def rules(node):
    return node.folder / "pg_hba.conf"


def reload(node, *lines):
    node.configure(*lines)
    before = node.sql("SELECT pg_conf_load_time()")
    node.sql("SELECT pg_reload_conf()")
    until(lambda: node.sql("SELECT pg_conf_load_time()") != before, WAIT_S, "the reload")


def certify(node, key="rsa:2048"):
    """Give the node a self-signed certificate, like Debian's, and return the settings for it."""
    crt, secret = node.folder / "tls.crt", node.folder / "tls.key"
    as_user(
        "openssl", "req", "-x509", "-nodes", "-newkey", key, f"-subj=/CN={node.name}", "-keyout", secret, "-out", crt
    )
    return "ssl = on", f"ssl_cert_file = '{crt}'", f"ssl_key_file = '{secret}'"


def receiver(node):
    return node.sql("SELECT conninfo FROM pg_stat_wal_receiver")


def reconnect(standby, master, term=1):
    standby.stop()
    standby.wait_following(master, term)
    return receiver(standby)


def wait_finding(node, kind, words):
    until(lambda: words in node.findings().get(kind, ""), WAIT_S, words)


def test_the_role_is_a_superuser_only_on_15_and_gets_its_rights_back(pair):
    master, standby = pair
    master.sql(
        f"ALTER ROLE {upstream.ROLE} SUPERUSER; DROP OWNED BY {upstream.ROLE};"
        "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC;"
        "CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';"
        "CREATE EVENT TRIGGER frozen ON ddl_command_start EXECUTE FUNCTION refuse()"
    )
    master.promote(2)
    standby.wait_following(master, 2)
    is_15 = master.sql("SELECT current_setting('server_version_num')::int < 160000")
    assert master.sql("SELECT rolsuper FROM pg_roles WHERE rolname = 'coroctl_replication'") == is_15
    standby.configure("work_mem = 5MB")
    assert standby.findings() == {"settings-differ": "work_mem"}


def test_the_reserve_fits_a_small_server_and_asks_for_no_restart(fresh):
    node = fresh[0]
    node.configure("max_connections = 6", "superuser_reserved_connections = 5")
    node.set_up(first=True)
    for term in (1, 2):
        node.promote(term)
        reload(node)
        assert node.sql("SELECT sum(setting::int) FROM pg_settings WHERE name ~ 'reserved_connections'") == "5"
        assert node.sql("SELECT name FROM pg_settings WHERE pending_restart") == ""
        node.sql("ALTER SYSTEM SET superuser_reserved_connections = 5")


def test_only_the_nodes_are_admitted(pair):
    master, standby = pair
    rules(master).symlink_to(rules(master).rename(master.folder / "linked"))
    rules(master).chmod(0o640)
    for node in pair:
        rules(node).write_text(f"{rules(node).read_text()}host all,replication all all scram-sha-256\n")
    reload(master)
    report(pair, BOTH)
    until(lambda: "reject" in rules(master).read_text(), WAIT_S, "narrow lines")
    assert master.findings() == standby.findings() == {}
    until(lambda: rules(standby).read_text() == rules(master).read_text(), WAIT_S, "the same lines")
    assert (rules(master).is_symlink(), rules(master).stat().st_mode & 0o777) == (True, 0o640)

    rules(standby).chmod(0o440)
    report(pair, f"{BOTH} 3=127.0.38.3", "1 2 3")
    assert "from node 3 (127.0.38.3)" in standby.findings()["locked-out"]
    assert "from node 3 (127.0.38.3)" in standby.findings()["would-lock-out"]
    assert "read-only" in standby.findings()["unsupported"]
    report(pair, "1=127.0.38.1 2=127.0.38.2")
    wait_finding(standby, "locked-out", "pg_hba.conf rejects")
    report(pair, BOTH)
    until(lambda: not standby.findings(), WAIT_S, "a login")
    master.learn(master, 1, replicas="1 2 4", replica_addresses="127.0.38.1 127.0.38.2 127.0.38.4")
    until(lambda: "127.0.38.4/32" in rules(master).read_text(), WAIT_S, "a node that reports nothing")


def test_nothing_is_narrowed_while_a_standby_connects_from_another_address(pair):
    report(pair, "1=127.0.38.1 2=127.0.38.2")
    why = "from all addresses: node 2 is not connected from its own address"
    until(lambda: all(why in node.log() for node in pair), WAIT_S, "the reason")
    assert not any("reject" in rules(node).read_text() for node in pair)
    rules(pair[1]).chmod(0o440)
    until(lambda: "from all addresses: the file is read-only" in pair[1].log(), WAIT_S, "the other reason")
    for node in pair:
        assert node.log().count(why) == 1
        rules(node).chmod(0o640)
        rules(node).write_text(rules(node).read_text().replace("  all  scram", "  127.0.0.1/32  scram"))
    assert pair[0].findings() == pair[1].findings() == {}


def test_tls_is_turned_on_and_off_node_by_node_but_the_master_alone_cannot_drop_it(pair):
    master, standby = pair
    reload(standby, *certify(standby))
    assert "channel_binding=disable" in reconnect(standby, master)
    found = standby.findings()
    assert "streams without channel binding" in found.pop("unsupported")
    assert found == {"settings-differ": "ssl"}
    reload(master, *certify(master, "ed25519"))
    report(pair, BOTH)
    wait_finding(master, "unsupported", "could not find digest")
    assert "channel_binding=disable" in reconnect(standby, master)
    reload(master, *certify(master))
    assert "channel_binding=require" in reconnect(standby, master)
    assert standby.findings() == {}

    before = rules(master).read_text()
    for old, new, words in (("scram-sha-256", "trust", "channel binding"), ("host ", "hostnossl ", "pg_hba.conf")):
        rules(master).write_text(before.replace(old, new))
        reload(master)
        assert words in standby.findings()["locked-out"]
        assert words in master.findings()["unsupported"]
    rules(master).write_text(before)
    reload(master, "ssl = off")
    assert "does not support SSL" in standby.findings()["locked-out"]
    master.insert(2)
    standby.start("standby")
    standby.wait_status(1, "does not support SSL")
    reload(standby, "ssl = off")
    standby.wait_following(master, 1)


def test_a_copy_and_a_rewind_verify_the_named_authority(fresh):
    old, new = pair = fresh[:2]
    for node in pair:
        node.configure(*certify(node))
        node.sources = BOTH
    for node in pair:
        shutil.copy(old.folder / "tls.crt", tls.authority(node.instance))
    start_all(pair)
    assert {"sslmode=verify-ca", "channel_binding=require"} <= set(receiver(new).split())
    assert old.findings() == {}
    assert "certificate verify failed" in new.findings()["locked-out"]
    for node in pair:
        (file := tls.authority(node.instance)).chmod(0)
        found, why = node.findings(), f"{node.instance.user} cannot read {file}"
        assert found.pop("would-not-rejoin") == why
        assert found == ({} if node is old else {"locked-out": f"a new login at node1 fails: {why}"})
        file.chmod(0o644)
    old.sql("CHECKPOINT")
    old.insert(2)
    new.position(2)
    old.insert(3, acknowledged=False)
    old.crash()
    new.promote(2)
    old.learn(new, 2)
    old.start("standby")
    old.wait_status(1, "certificate verify failed")
    shutil.copy(new.folder / "tls.crt", tls.authority(old.instance))
    old.wait_following(new, 2)
    old.must_have(1, 2)
    assert old.set_aside() == []
