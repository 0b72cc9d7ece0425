"""What a piece of work is, and what the judge can hold against it."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.lab.lab import Lab


class Step(NamedTuple):
    name: str
    do: Callable[[], object]
    """Raises LabError if the work fails."""
    undo: Callable[[], object] = lambda: None
    word: str = ""
    """What an alarm must contain to name the problem. Empty if the step should leave no problem."""
    fact: str = ""
    """The entry of `inventory.describe_service` that shows the step's effect once the standby serves."""
    wears_off: bool = False
    """Whether the step must be repeated just before a power cut."""


class Harm(Enum):
    FAILED = "the work itself failed"
    OUTAGE = "the client waited longer than in a switchover"
    WRONG_ANSWER = "the client got a wrong answer"
    KILLED = "something was killed"
    NOT_SERVED = "the client is not served"
    LASTING_ALARM = "check warns without naming the problem"
    OTHER_SERVICE = "check was OK, and another service came back"


class Complaint(NamedTuple):
    step: str
    harm: Harm
    evidence: str

    def __str__(self) -> str:
        return f"{self.step}: {self.harm.value}: {self.evidence}"


def make_script(lab: Lab, node: str, script: str, *arguments: str) -> Callable[[], str]:
    """Return a function that runs a shell script on a node, and then makes sure that a power cut keeps its changes."""
    return lambda: lab.run(node, "sh", "-ec", f"{script}\nsync -f /etc", "sh", *arguments, timeout_s=300)
