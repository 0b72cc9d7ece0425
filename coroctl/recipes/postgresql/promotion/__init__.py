"""Passes the standby's running server to the service, which promotes it."""
