"""coroctl: the console and the failover daemon for corosync clusters."""

__version__ = "0.3.0"
