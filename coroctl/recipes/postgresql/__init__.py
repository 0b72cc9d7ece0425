"""The program of the recipe postgresql-replicated: ``coroctl postgresql``.

It implements the contract of docs/reference/replica-program.md with PostgreSQL's own tools;
docs/internals/postgresql-rules.md has the argument. It starts on the failover path, so it imports only the standard
library and a few small modules of coroctl.
"""
