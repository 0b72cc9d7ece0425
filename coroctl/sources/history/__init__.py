"""Fetches the records of all nodes: from the daemon, from the journal, or over ssh."""
