"""The rules for a service that keeps a copy of its data on each node: the newest data wins (replication.md)."""
