"""Where this node's logs are, and the logs of other nodes. `coroctl_widgets.logfile` reads them all like files."""
