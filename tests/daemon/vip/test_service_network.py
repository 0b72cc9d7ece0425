"""Rounds of pings: what follows from them, and how they go on a real kernel."""

from __future__ import annotations

import asyncio

import pytest

from coroctl.daemon.vip import service_network
from coroctl.daemon.vip.echo import Echo
from coroctl.daemon.vip.service_network import ServiceNetworkWatch, Watched
from coroctl.decision.events import HostsSilent, ServiceNetwork
from coroctl.decision.service_network import Contact
from coroctl.model import Attachment
from tests.daemon.vip.namespaces import ADDRESS, DEVICE, NEIGHBOUR, ONE, OWN, bench, in_namespace, ip


@pytest.mark.parametrize(
    ("rounds", "reaches", "cut_off"),
    [
        ("+++", False, False),
        ("++++", True, False),
        ("++++---", False, False),
        ("++++----", False, True),
        ("---+---", False, False),
        ("---.......---", False, False),
        ("----....", False, True),
        ("----+++-+++", False, True),
        ("----++++", True, False),
    ],
)
def test_rounds(rounds, reaches, cut_off):
    """+ is answered; - is not, while another node reaches the network; . is not, and no other does."""
    contact = Contact()
    for one in rounds:
        contact = contact.after(frozenset({2} if one == "+" else ()), works=one != ".")
    assert (bool(contact.reaches), contact.cut_off) == (reaches, cut_off)


@in_namespace
async def test_a_reply_counts_once_and_only_for_the_socket_that_has_asked():
    for address in ("127.0.0.1", "::1"):
        one, other = (Echo("lo", ipv6=":" in address) for _ in range(2))
        one.send(address)
        assert (other.replies(), one.replies(), one.replies()) == (set(), {address}, set())
        one.close()
        other.close()


async def told_of_both(posted):
    return {type(event): event[0] for event in (await posted.get(), await posted.get())}


class Peers:
    own_addresses = ("192.0.2.1", OWN)

    def __init__(self):
        self.attachments = {2: (Attachment(ADDRESS, f"{NEIGHBOUR}/24", reaches=(3,)),)}
        self.heard = (2,)
        self.watched = Watched(ONE, True, 0)
        self.turned = asyncio.Event()

    def heard_within(self, _us):
        self.turned.set()
        return self.heard

    async def rounds(self, count=10):
        for _ in range(count):
            self.turned.clear()
            await self.turned.wait()


@in_namespace
async def test_a_node_is_cut_off_only_on_the_word_of_one_that_it_hears():
    service_network.round_us = lambda _: 10_000  # in this test's own process
    async with bench():
        peers, posted, silences = Peers(), asyncio.Queue(), []
        watch = ServiceNetworkWatch(1, posted.put_nowait, lambda *_, **__: None, lambda: silences.append(True))
        task = asyncio.create_task(watch.run(peers, lambda: peers.watched))
        while peers.attachments.get(1) != (Attachment(ADDRESS, f"{OWN}/24", (1,), reaches=(2,)),):
            await peers.rounds(1)

        peers.heard = ()
        ip(f"ip route add blackhole {NEIGHBOUR}/32")
        await peers.rounds()
        assert posted.get_nowait() == HostsSilent(True)
        assert (posted.empty(), silences, peers.attachments[1][0].reaches) == (True, [True], ())

        (told,) = peers.attachments[2]
        peers.heard, peers.attachments[2] = (2,), (told._replace(reaches=(1,)),)  # It may only be ignoring pings.
        await peers.rounds(30)
        assert (posted.empty(), watch.unwatched) == (True, DEVICE)

        peers.attachments[2] = (told,)
        peers.watched = peers.watched._replace(grace_ms=60_000)
        await peers.rounds(30)
        assert (posted.get_nowait(), posted.empty(), watch.cut_off) == (HostsSilent(False), True, "")
        peers.watched = peers.watched._replace(grace_ms=0)
        assert await posted.get() == HostsSilent(True)
        assert (await posted.get(), watch.cut_off) == (ServiceNetwork(True), DEVICE)
        for enabled in (False, True):
            peers.watched = peers.watched._replace(enabled=enabled)
            assert await told_of_both(posted) == {HostsSilent: enabled, ServiceNetwork: enabled}
        for drops_pings in (True, False):
            peers.watched = peers.watched._replace(drops_pings=drops_pings)
            assert (await posted.get()).cut_off is not drops_pings

        ip(f"ip address del {OWN}/24 dev {DEVICE}")
        await peers.rounds(30)
        assert posted.empty()
        ip(f"ip address add {OWN}/24 dev {DEVICE}")
        ip(f"ip route del blackhole {NEIGHBOUR}/32")
        assert await told_of_both(posted) == {HostsSilent: False, ServiceNetwork: False}
        task.cancel()
