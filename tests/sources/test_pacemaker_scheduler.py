"""States, alarms and forecasts from the real crm_mon, cibadmin and crm_simulate."""

import time

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.analysis.forecast import ok_to_stop
from coroctl.model import Ban, Loss
from coroctl.sources.managers.forecast import forecasts
from coroctl.sources.managers.pacemaker.losses import examine
from coroctl.sources.managers.pacemaker.simulation import reaction
from coroctl.sources.managers.reader import fitted
from tests.alarms.build import NOW
from tests.forecast.test_ok_to_stop import YES, asked, cluster
from tests.sources.pacemaker_cib import STARTED, Cib, clone, device, location, pairs, primitive

pytestmark = [
    pytest.mark.needs("crm_simulate"),
    pytest.mark.thorough,
]

DB = clone("db", "promotable=true")
WEB, ON_N1 = primitive("web"), location("web", "n1", "100")
BLOCKS = '<operations><op id="m" name="monitor" interval="3s" on-fail="block"/></operations>'


def told(cib):
    found = alarms(cluster(3)._replace(manager=cib.manager()._replace(losses=())), NOW)
    return [one.text for one in found if one.code.startswith("pacemaker.") and one.code != "pacemaker.no-fencing"]


def stop(cib, node):
    snapshot = cluster(3)._replace(manager=cib.manager())
    [forecast] = forecasts(snapshot, [ok_to_stop.question([node])], lambda _, events: cib.simulate(events))
    return asked(snapshot, node, forecast=forecast)


def losses(cib):
    return examine(cib.manager(), cib.simulate)[0]


def test_a_healthy_cluster(tmp_path):
    cib = Cib(tmp_path, DB + WEB + device(), location("db-clone", "n3"), options="")
    before, manager = cib.file.read_text(), cib.manager()
    db = manager.resources[0]
    assert (db.wanted, db.since, db.scores[0], manager.shells) == (2, STARTED, ("n1", 99), ("pcs",))
    assert (told(cib), losses(cib), stop(cib, 1)) == ([], (), YES)
    assert cib.file.read_text() == before


def test_nothing_moves_after_a_shutdown_that_costs_quorum(tmp_path):
    cib = Cib(tmp_path, DB + WEB, ON_N1)
    cib.apply("--node-fail=n3", "--simulate")
    found = reaction(cib.manager(), ok_to_stop.question([1]), cib.simulate, quorate=False)
    assert [(one.name, one.target) for one in found.moves] == [("db", None), ("web", None)]


def test_a_primitive_on_two_nodes(tmp_path):
    cib = Cib(tmp_path, WEB, ON_N1)
    cib.apply("--op-inject=web_start_0@n3=0")
    assert told(cib) == ["web has too many copies: it is active on n1, n3"]
    assert "too-many-copies" in stop(cib, 2)


def test_a_fence_device_that_replaces_one_on_a_failed_node_is_one_copy(tmp_path):
    cib = Cib(tmp_path, device(), location("power", "n1", "100"), options="")
    cib.apply("--node-fail=n1", "--op-inject=power_start_0@n2=0")
    [power] = cib.manager().resources
    assert (power.nodes, power.state) == (("n1", "n2"), "running")


def test_a_live_migration_is_one_copy(tmp_path):
    cib = Cib(tmp_path, primitive("web", "allow-migrate=true"), ON_N1)
    cib.edit('operation="start"', 'operation="migrate_to" migrate_source="n1" migrate_target="n2"')
    cib.edit(f'(rc-code="7"[^>]*){STARTED}', rf"\g<1>{STARTED - 9}")
    [web] = cib.manager().resources
    assert (web.state, web.nodes, told(cib)) == ("moving", ("n1", "n2"), [])


def test_two_promoted_instances_need_promoted_max(tmp_path):
    cib = Cib(tmp_path, clone("db", "promotable=true promoted-max=2"))
    assert told(cib) == []
    cib.edit('name="promoted-max" value="2"', 'name="is-managed" value="false"')
    assert told(cib) == ["db has too many copies: it is promoted on n1, n2"]


def test_a_lost_ticket_blocks(tmp_path):
    cib = Cib(tmp_path, WEB, ON_N1 + '<rsc_ticket id="t" rsc="web" ticket="site" loss-policy="freeze"/>')
    cib.apply("--ticket-grant=site", "--simulate")
    cib.apply("--ticket-revoke=site")
    [text] = told(cib)
    assert text.startswith("web is blocked, and cannot be stopped or recovered: the ticket site")
    assert stop(cib, 1).startswith("no ")


def test_what_a_blocked_resource_needs_cannot_stop(tmp_path):
    order = '<rsc_order id="o" first="web" then="report"/>'
    places = ON_N1 + location("report", "n3", "100")
    cib = Cib(tmp_path, WEB + primitive("report", inner=BLOCKS), places + order)
    assert stop(cib, 1) == YES
    cib.apply("--op-inject=report_monitor_3000@n3=1")
    assert cib.manager().resources[1].fail_counts == (("n3", 1),)
    assert stop(cib, 1).startswith("no ")


def test_a_failed_instance_is_no_survivor(tmp_path):
    cib = Cib(tmp_path, f'<clone id="all">{primitive("web", inner=BLOCKS)}</clone>', location("all", "n3"))
    assert stop(cib, 1) == YES
    cib.apply("--op-inject=web_monitor_3000@n2=1")
    assert (stop(cib, 1), stop(cib, 3)) == ("no stay-down", YES)


def test_a_failed_replica_neither_survives_nor_stops(tmp_path):
    inner = '<podman image="i" replicas="2"/><network control-port="3121"/>' + primitive("web", inner=BLOCKS)
    cib = Cib(tmp_path, f'<bundle id="box">{inner}</bundle>', location("box", "n3"))
    cib.apply("--op-inject=web_monitor_3000@box-1=1")
    assert [stop(cib, node) for node in (1, 2, 3)] == ["no stay-down", "no stay-down", YES]


def test_a_move_may_wait_for_a_blocked_stop_on_its_target(tmp_path):
    group = f'<group id="batch">{primitive("queue")}{primitive("report", "is-managed=true")}</group>'
    apart = '<rsc_colocation id="c" rsc="batch" with-rsc="web" score="-INFINITY"/>'
    cib = Cib(tmp_path, WEB + group, ON_N1 + location("web", "n3") + location("batch", "n3") + apart)
    cib.edit('"is-managed" value="true"', '"is-managed" value="false"')
    assert (stop(cib, 1), stop(cib, 3)) == ("unknown may-wait-for-stop", YES)
    assert "cannot stop queue on n2" in examine(cib.manager(), cib.simulate)[1]


def test_a_member_that_is_started_in_a_disabled_group_should_run(tmp_path):
    inner = pairs("meta_attributes", "site", "target-role=Stopped") + primitive("web", "target-role=Started")
    group = f'<group id="site">{inner}{primitive("mail")}</group>'
    assert [one.state for one in Cib(tmp_path, group).manager().resources] == ["running", "disabled"]
    banned = Cib(tmp_path, group, "".join(location("site", node) for node in ("n1", "n2", "n3")))
    assert [one.state for one in banned.manager().resources] == ["stopped", "disabled"]


def test_a_primitive_that_is_started_in_a_disabled_clone_runs(tmp_path):
    inner = pairs("meta_attributes", "all", "target-role=Stopped") + primitive("web", "target-role=Started")
    [web] = Cib(tmp_path, f'<clone id="all">{inner}</clone>').manager().resources
    assert (web.state, web.nodes) == ("running", ("n1", "n2", "n3"))


def test_surplus_instances_are_an_alarm_if_pacemaker_will_not_stop_them(tmp_path):
    cib = Cib(tmp_path, clone("web", "clone-max=3 is-managed=true"))
    cib.edit('"clone-max" value="3"', '"clone-max" value="2"')
    assert told(cib) == []
    cib.edit('"is-managed" value="true"', '"is-managed" value="false"')
    assert told(cib) == ["web has too many copies: it is active on n1, n2, n3"]


def test_unfencing_is_not_called_fencing(tmp_path):
    cib = Cib(tmp_path, WEB + device(meta="provides=unfencing"), ON_N1, options="")
    assert "Fence (on)" in cib.simulate(["--shutdown=n1"])
    found = reaction(cib.manager(), ok_to_stop.question([1]), cib.simulate)
    assert "fenced-by-pacemaker" not in [note.code for note in found.effects]


def test_an_unmanaged_container_stays_although_nothing_runs_in_it(tmp_path):
    inner = pairs("meta_attributes", "box", "is-managed=true") + primitive("web", "target-role=Stopped")
    box = f'<bundle id="box"><podman image="i"/><network control-port="3121"/>{inner}</bundle>'
    cib = Cib(tmp_path, box, location("box", "n1", "100"))
    cib.edit('"is-managed" value="true"', '"is-managed" value="false"')
    assert stop(cib, 1).startswith("no ")
    assert losses(cib) == (Loss("n1", ("box",), "unmanaged"),)


def test_a_shutdown_needs_no_transient_attributes_and_obeys_shutdown_lock(tmp_path):
    cib = Cib(tmp_path, WEB, ON_N1, "stonith-enabled=false shutdown-lock=false")
    cib.edit("(?s)<transient_attributes.*?</transient_attributes>", "")
    assert stop(cib, 1) == YES
    cib.edit('"shutdown-lock" value="false"', '"shutdown-lock" value="true"')
    assert stop(cib, 1) == "no stay-down"


def test_a_forgotten_ban_leaves_no_standby(tmp_path):
    cib = Cib(tmp_path, DB, location("db-clone", "n3") + location("db-clone", "n2", prefix="cli-ban"))
    [db] = cib.manager().resources
    assert (db.wanted, db.bans) == (2, (Ban("cli-ban-db-clone-on-n2", "db-clone", "n2"),))
    assert told(cib) == [
        "db has no standby: only its promoted instance is running",
        "db-clone is banned from n2 by a manual move or ban",
    ]
    assert losses(cib) == (Loss("n1", ("db",), "not-placed"),)


def test_a_clone_lacks_an_instance_only_where_it_is_meant_to_run(tmp_path):
    together = '<rsc_colocation id="c" rsc="b-clone" with-rsc="a-clone" score="INFINITY"/>'
    cib = Cib(tmp_path, clone("a") + clone("b"), location("a-clone", "n3") + together)
    assert told(cib) == []
    cib.edit('id="at-', 'id="cli-ban-')
    assert "a runs only 2 of 3 instances" in told(cib)


@pytest.mark.parametrize(("kind", "score"), [("prefer", "INFINITY"), ("ban", "-INFINITY")])
@pytest.mark.parametrize(("year", "nodes"), [(2020, []), (2120, ["n2"])])
def test_a_move_counts_until_its_lifetime_ends(tmp_path, kind, score, year, nodes):
    constraint = (
        f'<rsc_location id="cli-{kind}-web" rsc="web"><rule id="r" score="{score}" boolean-op="and">'
        '<expression id="e" attribute="#uname" operation="eq" value="n2"/>'
        f'<date_expression id="d" operation="lt" end="{year}-01-01 10:00:00 +01:00"/></rule></rsc_location>'
    )
    assert [ban.node for ban in Cib(tmp_path, WEB, constraint).manager().resources[0].bans] == nodes


@pytest.mark.parametrize(
    ("devices", "constraints", "options", "expected"),
    [
        (device(meta="target-role=Stopped"), "", "", "cannot fence n1, n2, n3: the fence device is disabled"),
        (device(), location("power", "n2") + location("power", "n3"), "", "cannot fence n1: no other node may use"),
        (device("pcmk_host_list=n2,n3"), "", "", "has no fence device for n1"),
        ("", "", "have-watchdog=true", "stonith-watchdog-timeout is not set"),
        (device("pcmk_host_map=N1:1;n2:2,3;n3:4"), location("power", "n1"), "", ""),
        (device(meta="target-role=Stopped") + device(name="spare"), "", "", ""),
    ],
)
def test_fencing(tmp_path, devices, constraints, options, expected):
    cib = Cib(tmp_path, WEB + devices, ON_N1 + constraints, options)
    assert [expected in text for text in told(cib)] == ([True] if expected else [])
    assert losses(cib) == ((Loss("n1", ("web",), "cannot-fence"),) if expected else ())


def test_a_fencing_level_needs_all_its_devices(tmp_path):
    level = '<fencing-topology><fencing-level id="l" index="1" target="n2" devices="power,b"/></fencing-topology>'
    cib = Cib(tmp_path, device(meta="target-role=Stopped") + device(name="b"), options="", more=level)
    assert told(cib) == ["Pacemaker cannot fence n2: the fence device is disabled"]


def test_the_level_of_one_pattern_does_not_stand_in_for_another(tmp_path):
    level = '<fencing-level id="l-{0}" index="1" target-pattern="{1}" devices="{0}"/>'.format
    levels = f"<fencing-topology>{level('power', 'n1')}{level('b', 'n[23]')}</fencing-topology>"
    cib = Cib(tmp_path, device("pcmk_host_list=n1", "target-role=Stopped") + device(name="b"), options="", more=levels)
    assert told(cib) == ["Pacemaker cannot fence n1: the fence device is disabled"]


def test_a_watchdog_with_a_timeout_fences(tmp_path):
    cib = Cib(tmp_path, WEB, options="have-watchdog=true stonith-watchdog-timeout=10s")
    assert (told(cib), losses(cib)) == ([], ())


def test_a_resource_that_is_being_probed_is_starting(tmp_path):
    cib = Cib(tmp_path, primitive("web", "target-role=Stopped"))
    cib.edit('value="Stopped"', 'value="Started"')
    assert cib.manager().resources[0].state == "stopped"
    cib.edit(r'call-id="\d+" rc-code="7" op-status="0"', 'call-id="-1" rc-code="193" op-status="-1"')
    assert cib.manager().resources[0].state == "starting"


def test_a_move_after_the_last_reading_is_no_loss(tmp_path):
    cib = Cib(tmp_path, WEB, ON_N1)
    earlier = cib.manager()
    cib.edit('node="n1" score', 'node="n2" score')
    cib.apply("--simulate")
    assert examine(earlier, cib.simulate) == ((), "")


def test_only_attributes_that_a_rule_uses_are_inputs(tmp_path):
    rule = '<rule id="r" score="1"><expression id="e" attribute="position" operation="defined"/></rule>'
    for constraint in ("", f'<rsc_location id="l" rsc="web">{rule}</rsc_location>'):
        cib = Cib(tmp_path, WEB, constraint)
        earlier = cib.manager()
        cib.edit('"5001"', '"6001"')
        assert (cib.manager() != earlier) == bool(constraint)


def test_a_quiet_cluster_repeats_its_report_and_keeps_its_secrets(tmp_path):
    web = primitive("web", inner=pairs("instance_attributes", "web", "url=https://a:hush@b"))
    alerts = '<alerts><alert id="a" path="/a"><recipient id="to" value="https://hush"/></alert></alerts>'
    cib, reports = Cib(tmp_path, web + device("community=hush"), more=alerts), [""]
    for _ in range(5):
        reports.append(cib.report(reports[-1]))
    assert ["<last_update" in one for one in reports[1:]] == [True, True, True, False, False]
    assert reports[-1] == reports[-2]
    assert "</configuration>" in reports[-1]
    assert "hush" not in "".join(reports) + cib.simulate(["--shutdown=n1"])


def test_a_resource_that_was_just_enabled_is_starting_in_any_time_zone(tmp_path):
    cib = Cib(tmp_path, primitive("web", "target-role=Stopped"))
    cib.edit('value="Stopped"', 'value="Started"')
    written = time.asctime(time.gmtime(time.time() + 9 * 3600 + 4))
    cib.edit("<cib ", f'<cib cib-last-written="{written}" ')
    manager = cib.manager()
    assert (manager.changed, manager.resources[0].state) == (written, "starting")


@pytest.mark.parametrize(("role", "count"), [("Started", 0), ("Stopped", 1)])
def test_kdump_does_not_replace_a_power_device(tmp_path, role, count):
    devices = device(meta=f"target-role={role}") + device(name="kdump").replace("fence_lab", "fence_kdump")
    assert len(losses(Cib(tmp_path, WEB + devices, options=""))) == count


@pytest.mark.parametrize(("flags", "devices", "count"), [((), "", 0), (("2Node",), "", 1), (("2Node",), device(), 0)])
def test_a_watchdog_alone_does_not_fence_under_two_node(tmp_path, flags, devices, count):
    cib = Cib(tmp_path, WEB + devices, options="have-watchdog=true stonith-watchdog-timeout=10")
    snapshot = cluster(3)._replace(quorum=cluster(3).quorum._replace(flags=flags))
    assert len(examine(fitted(cib.manager(), snapshot), cib.simulate)[0]) == count
