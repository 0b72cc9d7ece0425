"""Checks on a standby that what a failover will need is there (docs/guide/readiness.md).

Nothing is started or changed, and no decision depends on the result: it is a warning.
"""
