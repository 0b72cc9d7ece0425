"""The daemon's own files about single VMs, below its state directory. Every function blocks, and raises OSError.

`pending/UUID`: snapshot and checkpoint records that belong to a VM, and that libvirt does not have at the moment.
`kept/NAME-DIGEST.tar.gz`: what would otherwise have been deleted or overwritten. Only an operator removes these.
"""

from __future__ import annotations

import hashlib
import io
import tarfile
import time
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor.definition import Definition, Record, from_text, unpacked
from coroctl.daemon.state.atomic_files import replace

if TYPE_CHECKING:
    from pathlib import Path


class VmFiles:
    def __init__(self, folder: Path) -> None:
        self._pending = folder / "pending"
        self._kept = folder / "kept"

    def pending(self, uuid: str) -> tuple[Record, ...]:
        try:
            return from_text((self._pending / uuid).read_text(errors="replace")).records
        except FileNotFoundError:
            return ()

    def set_pending(self, uuid: str, records: tuple[Record, ...]) -> None:
        if records:
            self._pending.mkdir(mode=0o700, exist_ok=True)
            replace(self._pending / uuid, Definition("", records).text().encode(), durable=True)
        else:
            (self._pending / uuid).unlink(missing_ok=True)

    def keep(self, name: str, definition: Definition) -> Path:
        """Write an archive that an operator can unpack with tar, durably. Return its path."""
        members = {"domain.xml": definition.xml.encode()}
        for number, record in enumerate(definition.records, 1):
            members[f"{record.kind}-{number}.xml"] = record.xml.encode()
        for number, copy in enumerate(definition.state, 1):
            members |= {f"state-{number}/{file}": unpacked(content) for file, content in copy.files.items()}
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w:gz") as archive:
            for member, content in members.items():
                entry = tarfile.TarInfo(member)
                entry.size, entry.mode, entry.mtime = len(content), 0o600, int(time.time())
                archive.addfile(entry, io.BytesIO(content))
        digest = hashlib.sha256(definition.text().encode()).hexdigest()[:12]
        path = self._kept / f"{name[:50]}-{digest}.tar.gz"
        self._kept.mkdir(mode=0o700, exist_ok=True)
        replace(path, data.getvalue(), durable=True)
        return path
