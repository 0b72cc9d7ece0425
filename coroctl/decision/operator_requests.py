"""Define operators' requests and their answers, as daemons exchange them. Each refusal comes with its reason."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.changes import ABOUT_VMS, ChangeKind
from coroctl.decision.lease_types import Identity

if TYPE_CHECKING:
    from coroctl.decision.lease_types import LeaseId
    from coroctl.model import NodeId

__all__ = ["ABOUT_VMS", "ALL_VMS", "COLD", "Answer", "ChangeKind", "Edit", "Request", "Verdict"]


COLD = 1
"""The value of a VM_MOVE that must stop and start the VM, even if the VM could be migrated live."""

ALL_VMS = 1
"""The value of a VM_STOP or VM_START that names no VM, and stands for all."""

WITH_PRIORITIES = 1
"""An APPLY has this value if it also sets the priorities."""

EDITED = 1
"""An ADOPT has this value if the file on the disk differs from the cluster's, whichever is loaded."""

AS_WITNESS = "+witness"
"""The last word in the text of a NODE_ADD that adds a witness. No address looks like it."""


class Edit(NamedTuple):
    """One change of the configuration or of VMs. `request` is empty for changes that the master makes by itself."""

    verb: ChangeKind
    node: NodeId
    value: int = 0
    request: str = ""
    actor: str = ""
    """Who wants the change, in the words of the daemon that accepted it. No decision depends on this text."""
    text: str = ""
    """NODE_ADD: name and addresses of the links; RESTORE: the former file's version and sha256. Separated by spaces.
    VM_...: the VM's name. MARK: the value of the key `maintenance`. APPLY: the file's sha256. Plain data."""

    @property
    def newcomer(self) -> tuple[str, list[str]]:
        """The name and the addresses of the node that NODE_ADD adds."""
        name, *addresses = self.text.removesuffix(AS_WITNESS).split() or [""]
        return name, addresses

    @property
    def adds_witness(self) -> bool:
        return self.text.endswith(AS_WITNESS)

    @property
    def former(self) -> Identity:
        """The file that RESTORE asks for; an identity that no file has if the text names none."""
        version, _, digest = self.text.partition(" ")
        return Identity(int(version) if version.isdecimal() else 0, digest)


class Request(NamedTuple):
    """An operator's request, with the term and the file that the operator saw: if these have changed, it is refused."""

    id: str
    edit: Edit
    origin: NodeId
    term: int
    identity: Identity
    addressed: tuple[LeaseId, int] | None = None
    """Lease id and incarnation of the holder that the request was sent to: no other holder may answer it."""
    despite_failback: bool = False
    """PROMOTE: the operator knows that failback is on."""


class Verdict(Enum):
    """How a request ended. UNKNOWN: the change may be in force or not; the operator must look."""

    OK = "ok"
    REFUSED = "refused"
    UNKNOWN = "unknown"


class Answer(NamedTuple):
    """The answer that ends a request."""

    id: str
    verdict: Verdict
    why: str = ""
