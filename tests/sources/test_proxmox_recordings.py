"""What coroctl reads from the files that the real programs of Proxmox VE wrote."""

import pytest

from coroctl.analysis.forecast.proxmox_files import texts_in, usage
from tests.proxmox_recordings import Recording


@pytest.mark.parametrize(
    ("scene", "states"),
    [
        ("ha-healthy", ["active", "active", "active"]),
        ("ha-maintenance-on-node3", ["active", "active", "maintenance"]),
        ("ha-maintenance-stuck-on-node1", ["maintenance", "active", "active"]),
        ("ha-node2-dead-recovered", ["active", "offline", "active"]),  # node1's maintenance was cancelled
    ],
)
def test_the_states_of_the_nodes(tmp_path, scene, states):
    assert [node.state for node in Recording(scene).manager(tmp_path).nodes] == states


@pytest.mark.parametrize(
    ("scene", "homes"),
    [
        ("ha-healthy", {}),
        ("ha-maintenance-on-node3", {"ct:102": (("node1",), "node3")}),
        ("ha-maintenance-stuck-on-node1", {"vm:100": (("node1",), "node1")}),
    ],
)
def test_a_guest_remembers_the_node_that_it_leaves_for_maintenance(tmp_path, scene, homes):
    guests = Recording(scene).manager(tmp_path).resources
    assert {guest.name: (guest.nodes, guest.home) for guest in guests if guest.home} == homes


def test_a_forecast_gets_the_guests_with_their_nodes(tmp_path):
    guests = usage(texts_in(Recording("ha-maintenance-on-node3").guests(tmp_path))).guests
    assert (guests["ct:102"].node, guests["vm:200"].node) == ("node1", "node2")
