"""Health, attributes and maintenance, from the real crm_mon, cibadmin and crm_simulate."""

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.analysis.history.moves.lines import lines_of
from coroctl.analysis.history.moves.live import Places
from coroctl.analysis.placement import explained
from coroctl.model import LastChange
from coroctl.sources.managers.pacemaker.losses import examine
from coroctl.tui.presenters import resources
from tests.alarms.build import NOW
from tests.forecast.test_ok_to_stop import cluster
from tests.sources.pacemaker_cib import Cib, device, location, primitive
from tests.sources.test_pacemaker_scheduler import DB, ON_N1, WEB, told

pytestmark = [
    pytest.mark.needs("crm_simulate"),
    pytest.mark.thorough,
]

RULE = '<rsc_location id="l" rsc="web"><rule id="r1" {}><expression id="e" attribute="pingd" {}/></rule></rsc_location>'
NEEDS_GATEWAY = RULE.format('score="-INFINITY"', 'operation="lt" value="1"')


def give(cib, name, **values):
    """Set a node attribute, let Pacemaker react, and return the snapshot."""
    for node, value in values.items():
        key = f"{node}-{name.strip('#')}"
        pair = f'<nvpair id="{key}" name="{name}" value="{value}"/>'
        cib.edit(
            rf'(<instance_attributes id="{node}-instance_attributes">)(\s*<nvpair id="{key}"[^>]*>)?', rf"\1{pair}"
        )
    cib.apply("--simulate")
    return cluster(3)._replace(manager=cib.manager())


@pytest.mark.parametrize(
    ("strategy", "value", "health", "leaves"),
    [
        ("none", "red", "", False),
        ("migrate-on-red", "green", "", False),
        ("migrate-on-red", "yellow", "yellow", False),
        ("migrate-on-red", "red", "red", True),
        ("only-green", "yellow", "yellow", True),
        ("progressive node-health-yellow=-500", "yellow", "yellow", True),
        ("progressive", "-500", "-500", True),
        ("custom", "red", "red", True),
    ],
)
def test_health_is_judged_as_the_scheduler_does(tmp_path, strategy, value, health, leaves):
    cib = Cib(tmp_path, WEB, ON_N1, f"stonith-enabled=false node-health-strategy={strategy}")
    manager = give(cib, "#health-disk", n1=value).manager
    assert (manager.resources[0].nodes != ("n1",)) == leaves
    assert manager.condition_of(1) == (f"health {health}" if health else "online")
    expected = f"the health of n1 is {health} (#health-disk is {value}){': resources avoid it' * leaves}"
    assert told(cib) == [expected] * bool(health)


def test_health_stops_only_what_does_not_allow_unhealthy_nodes(tmp_path):
    agent = primitive("agent", "allow-unhealthy-nodes=true")
    cib = Cib(tmp_path, WEB + agent, options="stonith-enabled=false node-health-strategy=migrate-on-red")
    assert give(cib, "#health", n1="red", n2="red", n3="red").manager.resources[1].factors == ()
    assert told(cib)[0] == "web is not running: health is red on n1, n2 and n3"


@pytest.mark.parametrize(
    "rule",
    [
        NEEDS_GATEWAY,
        RULE.format('score-attribute="pingd"', 'operation="defined"'),
        RULE.format('score="500"', 'operation="gt" value="0"'),
    ],
    ids=["ban", "score", "preference"],
)
def test_a_lost_gateway_is_the_reason_of_a_move(tmp_path, rule):
    follows = '<rsc_colocation id="c" rsc="log" with-rsc="web" score="INFINITY"/>'
    cib, places = Cib(tmp_path, WEB + primitive("log"), ON_N1 + rule + follows), Places()
    places.take(give(cib, "pingd", n1=1000, n2=1000, n3=1000), NOW)
    [line] = lines_of(places.take(give(cib, "pingd", n1=0), NOW + 1))
    assert line.text == "web and log moved from n1 to n2: pingd is 0 on n1"
    assert told(cib) == ["pingd is 0 on n1: a ping target does not answer"]


def test_attributes_are_shown_where_they_decide(tmp_path):
    cib = Cib(tmp_path, WEB + DB, ON_N1 + NEEDS_GATEWAY)
    snapshot = give(cib, "pingd", n1=1000, n2=0, n3=0)
    assert [one.text for one in resources.about_node(snapshot, snapshot.node(2))] == [
        "pingd is 0, promotion score 98 for db"
    ]
    assert [one.attributes for one in snapshot.manager.resources] == [("pingd",), ()]
    said = [one.text for one in resources.about_resource(snapshot, "web")]
    assert said[:2] == ["constraint at-web-on-n1 prefers n1", "pingd is 0 on n2 and n3"]
    give(cib, "pingd", n1=0)
    assert told(cib)[0] == "web is not running: pingd is 0 on n1, n2 and n3"


@pytest.mark.parametrize(
    ("owner", "name", "value", "begins", "advice"),
    [
        ("options-cluster_property_set", "maintenance-mode", "true", "Pacemaker is in maintenance mode", "mode=false"),
        ("n1-instance_attributes", "maintenance", "true", "n1 is in maintenance", "unmaintenance n1"),
        ("n2-instance_attributes", "standby", "on", "n2 is in standby", "coroctl resume n2"),
        ("n3-instance_attributes", "standby", "on", "n3 is in standby", "coroctl resume n3"),
        ("web-meta_attributes", "maintenance", "true", "web is in maintenance", "meta web maintenance=false"),
        ("web-meta_attributes", "is-managed", "false", "Pacemaker does not manage web", "manage web"),
    ],
)
def test_the_present_cause_comes_before_the_forecast(tmp_path, owner, name, value, begins, advice):
    cib = Cib(
        tmp_path, primitive("web", "priority=1") + device(), ON_N1 + location("web", "n3"), "stonith-enabled=true"
    )
    cib.edit(f'(id="{owner}">)', rf'\1<nvpair id="new" name="{name}" value="{value}"/>')
    manager = cib.manager()
    first, *_ = alarms(cluster(3)._replace(manager=manager._replace(losses=examine(manager, cib.simulate)[0])), NOW)
    assert first.text.startswith(begins)
    assert advice in first.todo


def test_the_last_change_is_in_the_time_zone_of_the_node(tmp_path):
    cib = Cib(tmp_path, WEB)
    cib.edit("<cib ", '<cib cib-last-written="Fri Jan  2 09:00:00 1970" update-user="eve" ')
    cib.edit("<cib ", '<cib update-client="cibadmin" update-origin="n2" ')
    assert cib.manager().last_change == LastChange(86400, "eve", "cibadmin", "n2")


def test_only_the_outermost_resource_can_allow_unhealthy_nodes(tmp_path):
    agent = f'<clone id="agents">{primitive("agent", "allow-unhealthy-nodes=true")}</clone>'
    cib = Cib(tmp_path, agent, options="stonith-enabled=false node-health-strategy=migrate-on-red")
    give(cib, "#health", n1="red", n2="red", n3="red")
    assert told(cib)[0] == "agent is not running: health is red on n1, n2 and n3"


@pytest.mark.parametrize("good", ["0", "100", "GREEN"])
def test_a_good_health_attribute_is_not_blamed(tmp_path, good):
    cib = Cib(tmp_path, WEB, options="stonith-enabled=false node-health-strategy=progressive")
    give(cib, "#health-cpu", n1=good)
    give(cib, "#health-disk", n1="red")
    assert told(cib) == ["the health of n1 is red (#health-disk is red): resources avoid it"]


def test_a_resource_is_not_kept_off_the_node_to_which_it_sticks(tmp_path):
    rule = RULE.format('score="-500"', 'operation="lt" value="1"')
    cib = Cib(tmp_path, primitive("web", "resource-stickiness=1000"), ON_N1 + rule)
    [web] = give(cib, "pingd", n1=0, n2=0).manager.resources
    assert (web.nodes, explained(web)["kept off"]) == (("n1",), "pingd is 0 on n2")


@pytest.mark.parametrize("name", ["standby-site", "#rack"])
def test_an_attribute_that_crm_mon_omits_is_not_called_unset(tmp_path, name):
    rule = RULE.format('score="-INFINITY"', 'operation="ne" value="a"').replace("pingd", name)
    [web] = give(Cib(tmp_path, WEB, rule), name, n1="a", n2="a", n3="b").manager.resources
    assert explained(web)["kept off"] == "constraint r1 avoids n3"
