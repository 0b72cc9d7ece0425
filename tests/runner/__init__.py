"""Runs the tiers of tests for `make test`, `make soak` and `make long`, and keeps the record of their outcomes."""
