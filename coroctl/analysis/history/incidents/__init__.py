"""Turn the events and log lines of a cluster's nodes into incidents, each with its cause. Pure."""
