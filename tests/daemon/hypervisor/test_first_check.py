"""After its start, a daemon is not ready until it knows which of the managed VMs it could start."""

from tests.daemon.hypervisor.optional_libvirt import needs_libvirt
from tests.daemon.hypervisor.test_start_check import node

__all__ = ["node"]
pytestmark = needs_libvirt

LACKS_A_DISK = (
    "<domain type='test'><name>{0}</name><devices><disk><source file='/nonexistent/{0}'/></disk></devices></domain>"
)


async def test_the_first_check_ends_with_its_finding_and_a_later_adoption_does_not_reopen_it(node):
    async with node:
        node.manage(web=LACKS_A_DISK.format("web"))
        assert (node.watch.is_checking, node.watch.lacking) == (True, frozenset())
        await node.until(lambda: not node.watch.is_checking)
        assert node.watch.lacking == {"web"}
        node.manage(web=LACKS_A_DISK.format("web"), db=LACKS_A_DISK.format("db"))
        assert not node.watch.is_checking
