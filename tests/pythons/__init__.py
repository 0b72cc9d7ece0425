"""The quick tests on the oldest and the newer versions of Python that coroctl supports."""
