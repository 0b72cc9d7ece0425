"""Find the faults of each node, and name their causes."""
