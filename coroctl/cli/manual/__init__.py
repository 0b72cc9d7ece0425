"""The manual on a terminal, for ``coroctl help``: where its pages are, their layout, and the pager."""
