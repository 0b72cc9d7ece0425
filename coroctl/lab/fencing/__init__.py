"""Simulated fencing for a lab: a power switch, its fence agent, and watchdogs."""


def __getattr__(name: str) -> object:
    """Load `Mode`, which users of `coroctl.lab.handle.Lab.treat` import from here."""
    if name != "Mode":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from coroctl.lab.fencing.fencing import Mode

    return Mode
