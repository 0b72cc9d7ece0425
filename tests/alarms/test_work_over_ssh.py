"""Hosts are read at different moments, so some have a change before the others."""

import pytest

from coroctl.model import Configuration, Work
from coroctl.sources.remote.views import combined
from tests.alarms.build import WELL
from tests.alarms.outside import CONF, KEY, answer
from tests.alarms.test_work import codes, during

CHANGE = Work("change", None, "root", "conf set", 7)


def host(node, version, digest, *work):
    own = during(WELL, *work)._replace(local=node, configuration=Configuration(CONF, version, version, digest * 32))
    return answer(node)._replace(snapshot=own)


@pytest.mark.parametrize(
    ("third", "is_fault"),
    [
        pytest.param(host(3, 8, "ef", CHANGE), False, id="only the host that is ahead has the record"),
        pytest.param(host(3, 8, "ef"), True, id="no record"),
        pytest.param(host(3, 8, "ef", CHANGE._replace(age_s=10)), True, id="late"),
        pytest.param(host(3, 7, "ef", CHANGE), True, id="edited by hand"),
        pytest.param(host(3, 6, "ef", CHANGE), True, id="outdated before"),
        pytest.param(host(3, 8, "ef", CHANGE)._replace(files={CONF: "", KEY: "00"}), True, id="another key"),
    ],
)
def test_a_change_excuses_only_its_own_difference(third, is_fault):
    assert ("configuration.differs" in codes(combined([host(1, 7, "ab"), host(2, 7, "ab"), third]))) is is_fault
