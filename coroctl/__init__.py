"""coroctl: the console and the failover daemon for corosync clusters."""

__version__ = "0.4.0"
