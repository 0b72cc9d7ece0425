"""`Seen`, which `coroctl.client.Client.change` takes, where release 0.1 had it (docs/reference/compatibility.md)."""

from coroctl.changes import Seen

__all__ = ["Seen"]
