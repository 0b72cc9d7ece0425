"""Compares two surfaces. A surface is ``{"thing": value}``, and a value is one of these:

- true: the thing exists
- a text or a number, which must stay the same
- ``{"range": [low, high]}`` or ``{"accepts": [...]}``, which may only grow
- ``{"needs": [...]}`` or ``{"types": [...]}``, which may only shrink
- ``{"parameters": [...]}`` or ``{"overloads": [[...], ...]}``: every call that fitted must still fit
"""


def losses(former, present):
    """Return a line for each thing of the former surface that has gone or narrowed."""
    return [f"{name}: {how}" for name, value in former.items() if (how := narrowed(value, present.get(name)))]


def signatures(value):
    """Return the parameter lists of a call; none if the value is something else."""
    if not isinstance(value, dict):
        return []
    return [value["parameters"]] if "parameters" in value else value.get("overloads", [])


def misfit(old, new):
    """Return why a call that fitted the old parameters may not fit the new ones; "" if each does."""
    old, new = [row.split() for row in old], [row.split() for row in new]
    for place, (name, kind, need) in enumerate(old):
        same = next((row for row in new if row[0] == name or (row[1] == kind and "VAR" in kind)), None)
        if same is None or ("POSITIONAL" in kind and (new.index(same) != place or same[1] != kind)):
            return f"parameter {name} is gone or has moved"
        if (need, same[2]) == ("optional", "needed"):
            return f"parameter {name} is needed now"
    known = {row[0] for row in old}
    added = [name for name, kind, need in new if need == "needed" and "VAR" not in kind and name not in known]
    return f"parameter {added[0]} is needed now" if added else ""


def narrowed(old, new):
    """Return how the value has narrowed; "" if it has not."""
    if new is None:
        return "gone"
    if signatures(old) and signatures(new):
        return max(min((misfit(one, form) for form in signatures(new)), key=len) for one in signatures(old))
    if not isinstance(old, dict) or not isinstance(new, dict) or old.keys() != new.keys():
        return "" if old == new else f"was {old}, is {new}"
    ((kind, old),), (new,) = old.items(), new.values()
    if kind == "range":
        return "" if new[0] <= old[0] and old[1] <= new[1] else f"was {old[0]} to {old[1]}, is {new[0]} to {new[1]}"
    if kind == "accepts":
        lost = [] if "*" in new else [one for one in old if one not in new]
        return f"no longer {', '.join(lost)}" if lost else ""
    more = [one for one in new if one not in old] if old or kind == "needs" else []  # only null was seen: any type
    return f"now also {', '.join(more)}" if more else ""
