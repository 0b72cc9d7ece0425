"""`Seen`, which `coroctl.client.Client.change` takes, where release 0.1 had it (docs/reference/compatibility.md)."""

from coroctl.control.preflight import Seen

__all__ = ["Seen"]
