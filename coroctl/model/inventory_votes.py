"""The rule for how many replicas a new master needs to open the VM inventory (I2 in vm-rules.md).

The VM core decides by it. The margin and `conf lint` predict by it.
"""


def votes_to_open(all_votes: int, replica_votes: int) -> int:
    """Return the votes that the reachable replicas must have, in a cluster whose replicas have `replica_votes`.

    A majority had to acknowledge each change, so the replicas suffice if the remaining votes are no majority. If all
    replicas together have too few votes for that, those that are reachable must do.
    """
    needed = all_votes - all_votes // 2
    return needed if replica_votes >= needed else 0
