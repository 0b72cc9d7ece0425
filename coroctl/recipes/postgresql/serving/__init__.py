"""The primary's life after its promotion."""
