"""Warnings that corolistener raises for the findings of ``replica_position status``. They are part of daemon.ROWS."""

from coroctl.catalogue.alarms.row import DEGRADED, LAST_SPARE, MINOR
from coroctl.catalogue.alarms.row import AlarmRow as Row

# fmt: off
ROWS = (
    Row("database.would-not-start", LAST_SPARE, "the database would not start as the primary[: {detail}]",
        "fix that before the next restart or failover; the running server is not affected"),
    Row("database.uninspected", LAST_SPARE, "it is unknown whether the database would start[: {detail}]",
        "check the node's load and disk, and the journal of the database"),
    Row("database.locked-out", LAST_SPARE, "replication would fail to reconnect[: {detail}]",
        "fix that before a database restarts; only the open connections still work"),
    Row("database.unsafe-commits", LAST_SPARE, "a failover can lose acknowledged commits[: {detail}]",
        "reset that setting; if it is intended, coroctl check --ignore database.unsafe-commits"),
    Row("database.archive-gap", DEGRADED, "a new base backup is due, since the archive may have a gap[: {detail}]",
        "take one; with the PostgreSQL recipe, then run coroctl postgresql confirm-archive on the master"),
    Row("database.archive-stalled", DEGRADED, "the database's archive is not keeping up[: {detail}]",
        "check the archive, and the errors of the archive command in the database's journal"),
    Row("database.unsupported", DEGRADED, "the database uses an unsupported feature[: {detail}]",
        "remove it, or let another program manage the database; see coroctl help databases"),
    Row("database.settings-differ", DEGRADED, "the database's settings differ from the master's[: {detail}]",
        "make them the same on all nodes: configuration files and ALTER SYSTEM are not replicated"),
    Row("database.replay-lags", MINOR, "queries on the replica see old data[: {detail}]",
        "look for a long query or a slow disk there; no commit is at risk, but a failover takes longer"),
    Row("database.former-data", MINOR, "a replaced copy of the database takes up disk space[: {detail}]",
        "delete it, unless you need commits that only this node had"),
)
# fmt: on
