"""Real services for a lab's nodes: Debian's databases and a container, with their data on a disk that all share."""
