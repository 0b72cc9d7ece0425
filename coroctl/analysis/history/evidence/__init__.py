"""Reduce the logs of all nodes to the clues and boots from which incidents follow."""
