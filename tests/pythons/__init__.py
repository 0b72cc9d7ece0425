"""The quick tests on the newer versions of Python that coroctl supports."""
