"""The causes and steps of incidents, which coroctl.analysis.history.incidents derives from logs and events."""
