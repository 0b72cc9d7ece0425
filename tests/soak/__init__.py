"""``make soak``: runs the slow tests in parts, and remembers what has passed at this commit."""
