"""Sets a real service up on the running nodes of a lab. Afterwards nothing of it runs, is mounted or is enabled."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from coroctl.errors import LabError
from coroctl.lab import node
from coroctl.lab.plan import NodePlan, Plan
from coroctl.lab.services import shared_disk
from coroctl.lab.services.catalog import Service

_SCRIPT_S = 300

# A unit, since systemd ignores the devices of /etc/fstab in a container.
_MOUNT_UNIT = """\
mkdir -p {data}
cat > /etc/systemd/system/{unit} <<END
[Unit]
Description=The disk that all nodes share

[Mount]
What={device}
Where={data}
Type=ext4
END
"""


def set_up(plan: Plan, service: Service) -> None:
    """Configure the service on every node, and create its data on the shared disk."""
    unit = _MOUNT_UNIT.format(data=service.data, unit=service.mount_unit, device=shared_disk.DEVICE)
    mount = f"mount {shared_disk.DEVICE} {service.data}\nrmdir {service.data}/lost+found\n"
    first = f"{mount}{service.configure}{service.fill}umount {service.data}\n"
    # A local copy of the data would let the service start without the disk.
    others = f"{service.configure}find {service.data} -mindepth 1 -delete\n"

    def on(each: NodePlan) -> None:
        script = f"{unit}{first if each == plan.nodes[0] else others}systemctl daemon-reload\n"
        result = node.ask(plan, each, "sh", "-ec", f"exec 2>&1\n{script}", timeout_s=_SCRIPT_S)
        if result.returncode:
            raise LabError(f"setting {service.name} up on {each.name} failed:\n{result.stdout.strip()}")

    with ThreadPoolExecutor(max_workers=8) as pool:
        list(pool.map(on, plan.hosts))
