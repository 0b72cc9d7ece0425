"""Share the overview's lines among its panels. Pure."""

from __future__ import annotations

from typing import Final, NamedTuple

ALL: Final = 10_000
BRIEF_ANSWERS: Final = 4
"""The title, the role, the reboot and the problem."""


class Heights(NamedTuple):
    """The lines of each panel, with its title; 0 hides it."""

    nodes: int = 0
    map: int = 0
    resources: int = 0
    answers: int = 0
    alarms: int = 0
    lanes: int = 0
    """Either 1, for the master's time line, or all that are wanted."""
    events: int = 0
    log: int = 0
    gaps: int = 0
    """Empty lines above titles."""


def share(room: int, wanted: Heights, *, log_first: bool = False) -> Heights:
    """Return heights that fill the room. No panel but the log gets more than it wants."""
    turns = (  # Each raises a panel to between so many lines, or leaves it as it is.
        ("nodes", 1, 5),
        ("resources", 3, 5),
        ("answers", 2, BRIEF_ANSWERS),
        ("log", 2, 7 * log_first),
        ("nodes", 1, 7),
        ("resources", 3, 7),
        ("log", 2, 3),
        ("gaps", 1, int(log_first)),
        ("events", 2, 3),
        ("alarms", 2, 2),
        ("lanes", 1, 1),
        ("gaps", 1, 1),
        ("log", 2, 4),
        ("gaps", 1, 2),
        ("answers", 6, 6),
        ("resources", 3, 11),
        ("map", ALL, ALL),
        ("nodes", 1, 10),
        ("alarms", 2, 4),
        ("gaps", 1, ALL),
        ("answers", 6, ALL),
        ("lanes", ALL, ALL),
        ("events", 2, 5),
        ("log", 2, 6),
        ("nodes", 1, 18),
        ("resources", 3, 20),
        ("alarms", 2, 7),
        ("events", 2, room // 5),
        ("log", 2, room // 5),
        ("resources", 3, ALL),
        ("nodes", 1, ALL),
    )
    given = Heights()._asdict()
    for name, least, most in turns:
        height = min(most, getattr(wanted, name), given[name] + room - sum(given.values()))
        if height >= min(least, getattr(wanted, name)):
            given[name] = max(given[name], height)
    given["log"] += max(room - sum(given.values()), 0)
    return Heights(**given)
