"""Makes snapshots of what ``status --json`` has printed."""

from coroctl.sources.snapshot_json import from_json

__all__ = ["from_json"]
