"""The past: the records and logs of all nodes as messages, incidents and time lines."""
