"""Brings a standby's data onto the master's timeline."""
