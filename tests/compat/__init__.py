"""What former releases offered and stored, and the tools that record it (docs/stability.md)."""
