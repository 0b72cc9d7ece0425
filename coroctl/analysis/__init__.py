"""Judges what the sources have read: the present, the past and the next failure. Pure: it reads and changes nothing."""
