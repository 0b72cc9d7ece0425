"""From where the standbys may log in, and how their connections are protected."""
