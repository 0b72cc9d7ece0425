"""Read a sample of Proxmox VE through proxmox.sh."""

from functools import partial

from coroctl.sources.managers.forecast import ask_here, forecasts
from coroctl.sources.managers.proxmox import script
from coroctl.sources.managers.proxmox.local import Reader
from coroctl.sources.managers.proxmox.reports import NAMES
from coroctl.sources.sections import sections_in
from tests.forecast.test_ok_to_stop import cluster
from tests.proxmox_sample import Sample


def sample(guests=4, policy="migrate"):
    """vm:100 and ct:103 are on n1, vm:101 is on n2, and vm:102 on n3."""
    return Sample(guests, ("n1", "n2", "n3"), policy)


def run_script(root, command):
    return script.output(command, (), 60, root)


def reports(root):
    return {name: sections_in(run_script(root, f"report_{name}; section end")) for name in NAMES}


def read(root, off=()):
    return cluster(3, off=off)._replace(manager=Reader(root).read())


def forecast(root, snapshot, question):
    return forecasts(snapshot, [question], partial(ask_here, root=root))[0]
