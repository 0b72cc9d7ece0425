"""Take a node out of service and back, as a sequence of ordinary changes (docs/guide/maintenance.md)."""
