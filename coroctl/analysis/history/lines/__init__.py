"""Single log lines: their parts, what they mean, and how often they come."""
