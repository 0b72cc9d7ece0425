"""The detail pane of the Cluster tab, and its pages."""
