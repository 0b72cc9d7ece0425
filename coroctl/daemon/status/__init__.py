"""What the daemon reports about itself and its cluster."""
