"""The event history: the records of all nodes, summarised as sentences and time lines."""
