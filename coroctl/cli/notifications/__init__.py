"""The parts of ``coroctl watch``: its options, its messages about the verdict, and the webhook."""
