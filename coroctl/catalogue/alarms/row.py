"""Define the row of an alarm, and the scale on which alarms are ranked."""

from __future__ import annotations

from enum import Enum, IntEnum, auto
from typing import NamedTuple

from coroctl.catalogue.row import Severity


class Impact(IntEnum):
    """What an alarm means for the service, the worst first. All above MINOR make the verdict AT RISK at least."""

    OUTAGE = 0
    """The service is down, or there is no quorum."""
    CRITICAL = 1
    IMPAIRED = 2
    """Some clients or VMs are affected."""
    LAST_SPARE = 3
    """The next failure would stop the service, or let it run twice."""
    DEGRADED = 4
    """Something is broken, and redundancy hides it."""
    MINOR = 5
    """An operator has asked for it, or it endangers nothing yet."""
    UNDER_WAY = 6
    """It ends by itself, so it is no alarm."""

    @property
    def severity(self) -> Severity:
        if self is Impact.UNDER_WAY:
            return Severity.INFO
        return Severity.CRITICAL if self <= Impact.CRITICAL else Severity.WARNING


OUTAGE, CRITICAL, IMPAIRED, LAST_SPARE, DEGRADED, MINOR, UNDER_WAY = Impact


class On(Enum):
    """On which node an alarm arises, and its advice is followed. That matters when a cluster is read over ssh."""

    AS_ADVISED = auto()
    """It is about the cluster, and the advice has no command or says itself where to run it."""
    ANY_NODE = auto()
    """It is about the cluster, and the advice has a command for any of its nodes."""
    RING = auto()
    """All members raise it together."""
    LINK = auto()
    """Both ends of a link may raise it."""
    HOST = auto()
    """It is about the host that raises it, even if it names no node."""


AS_ADVISED, ANY_NODE, RING, LINK, HOST = On


class AlarmRow(NamedTuple):
    key: str
    """The code that programs see, and after a slash the case, if the code has several: ``node/fenced``."""
    impact: Impact
    sentence: str
    """{outage} is the statement that no node serves, which the verdict leaves out."""
    advice: str
    explains: str = ""
    """The keys of alarms that follow from this one, with blanks between them. They are folded into it."""
    action: str = ""
    """The guarded action on the alarm's node that helps, such as ``resume``."""
    command: str = ""
    """The change that the advice recommends, such as ``node add``. Where it would be refused, other advice is given."""
    on: On = AS_ADVISED

    @property
    def code(self) -> str:
        return self.key.partition("/")[0]

    @property
    def is_forecast(self) -> bool:
        """Whether it tells only what the next failure would do, without naming the present fault first."""
        names_fault = self.sentence.startswith("{cause}") or self.key in ("margin/several", "margin/stopping")
        return self.key.startswith("margin") and not names_fault

    @property
    def rank(self) -> tuple[Impact, bool, Impact]:
        """The place among alarms, the worst first. A forecast follows all that is broken now: that may be its cause."""
        return max(self.impact, DEGRADED) if self.is_forecast else self.impact, self.is_forecast, self.impact
