"""Real services for a lab's nodes: databases and a container on a disk that all share, and the recipes."""
