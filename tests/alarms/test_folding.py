"""One fault is one alarm for people, and a fault that is over leaves none behind."""

from coroctl.alarms import alarms
from tests.alarms.build import NOW, TWO, changed, link


def test_the_average_latency_of_a_link_that_has_just_failed_is_no_alarm() -> None:
    slow = link(1, TWO, 36_000)
    assert [one.code for one in alarms(changed(TWO, links=(link(0, TWO), slow)), NOW)] == ["latency"]
    assert alarms(changed(TWO, links=(link(0, TWO), slow._replace(recent_failures=1))), NOW) == ()
