"""Makes a restored backup the database of the cluster. docs/internals/postgresql-rules.md has the argument."""
