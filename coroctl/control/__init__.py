"""What a front end asks of a cluster: its state, changes and their progress, and maintenance."""
