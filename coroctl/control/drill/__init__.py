"""``coroctl drill``: switch over to each standby in turn, confirm that it serves clients, and switch back."""
