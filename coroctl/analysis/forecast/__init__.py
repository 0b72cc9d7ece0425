"""Forecasts what a failure or a change would do to a cluster (forecast.md). Pure: it reads and changes nothing."""
