"""The simulated cluster of the demo: what is done to it, and what its nodes record."""
