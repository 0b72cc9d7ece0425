"""The one judge of all work on the hosts.

While the work is done, the client sees no more than a clean switchover, and nothing is killed. Afterwards, either
`coroctl check` names the problem, or a power cut of the master brings the same service and data back.
"""

from __future__ import annotations

import re
import time
from itertools import pairwise
from typing import TYPE_CHECKING

from coroctl.errors import LabError
from tests.lab.evidence import stamp
from tests.lab.readiness.pair import within
from tests.lab.routine.host_work import inventory
from tests.lab.routine.host_work.step import Complaint, Harm
from tests.lab.routine.monitor import OF_A_BUSY_HOST
from tests.lab.routine.web_site import MASTER, NEXT
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.checker.checker import Checker
    from tests.lab.routine.host_work.clients import FileUser, WebUser
    from tests.lab.routine.host_work.sites import Site
    from tests.lab.routine.host_work.step import Step

SWITCHOVER_S = 5
"""The longest wait of a client in a clean switchover. It includes one attempt that times out."""
NOTICED_S = 75
"""The slowest of the daemon's checks runs once a minute."""
AFTER_STEP_S = 2
BEFORE_CUT_S = 10
"""A reaction that comes later than AFTER_STEP_S counts against the next step. The last step gets this long."""
SERVED_S = 45
RESTORED_S = 180
_IGNORED = (*OF_A_BUSY_HOST, "node.flapping")
"""The master does leave the cluster several times within minutes."""
_KILLED = "status=9/KILL|signal SIGKILL"


class Judge:
    """Does steps on a running site, and collects the complaints about them."""

    def __init__(self, site: Site, checker: Checker, user: FileUser | WebUser) -> None:
        self.complaints: list[Complaint] = []
        self._site = site
        self._checker = checker
        self._lab = checker.lab
        self._user = user
        self._programs = inventory.list_programs(self._lab, MASTER, site.server)
        self._in_place: list[Step] = []
        """The steps on the standby that `check` has not named."""
        self.begin()

    def begin(self) -> None:
        """Wait until MASTER serves and `check` is OK. Nothing that has happened so far counts against a step."""
        if not all(map(self._lab.is_on, self._lab.names)):
            self._lab.make_whole("corolistener")
        self._move_back()
        assert within(RESTORED_S, lambda: self._check()[0], every_s=1), self._check()[1]
        self._user.wait_served(MASTER)
        self._first_request = len(self._user.requests) - 1
        self._since = time.time()
        self._boots = {name: self._lab.init_pid(name) for name in self._lab.names}

    def try_on_master(self, step: Step) -> None:
        """Do a step and undo it. If the role has moved and nothing is wrong, the way back is judged, too."""
        self._do(step)
        is_settled = self._watch_outcome(step.name, AFTER_STEP_S, step.word)
        step.undo()
        if is_settled and not self._has_first_master():
            self._move_back()
            is_settled = self._watch_outcome(f"move back after {step.name}")
        if not is_settled:
            self.begin()

    def try_on_standby(self, steps: Sequence[Step]) -> None:
        """Do the steps together, and undo each that `check` names. The others stay until the next power cut."""
        for step in steps:
            self._do(step)
        unnamed = list(steps)
        # `check` shows only a few problems of each node, so undoing some can bring others to light.
        while unnamed and within(NOTICED_S, lambda: self._undo_named(unnamed), every_s=2):
            pass
        self._in_place += unnamed
        self._watch_outcome(", ".join(step.name for step in steps))

    def cut_power(self, after: str) -> None:
        """Power the master off, and compare what comes back. Then undo the steps, and let the master serve again."""
        name = f"power cut after {after}"
        self._watch_outcome(f"the time before the {name}", BEFORE_CUT_S)
        print(stamp(time.time()), name, "with", [step.name for step in self._in_place], flush=True)
        for step in self._in_place:
            if step.wears_off:
                self._do(step)
        before = inventory.describe_service(self._lab, MASTER, self._site, self._programs)
        self._lab.kill(MASTER)
        if self._is_served(NEXT):
            lost = self._user.list_lost_files()
            must_hold(not lost, f"the {name} has lost {lost}")
        else:
            self._complain(name, Harm.NOT_SERVED, f"{self._user.requests[-1].error}; {self._check()[1]}")
        self._compare_service(name, NEXT, before)
        self._lab.make_whole("corolistener")
        self._move_back()
        while self._in_place:
            self._in_place.pop().undo()
        self.begin()
        self._compare_service(f"return of the master after {after}", MASTER, before)

    def _do(self, step: Step) -> None:
        print(stamp(time.time()), step.name, flush=True)
        try:
            step.do()
        except LabError as error:
            self._complain(step.name, Harm.FAILED, str(error)[-500:])

    def _undo_named(self, steps: list[Step]) -> bool:
        """Undo the steps that `check` names now, and remove them from the list. Return whether there were any."""
        is_ok, output = self._check()
        alarms = [] if is_ok else [line for line in output.splitlines() if NEXT in line]
        named = [step for step in steps if any(step.word in line for line in alarms)]
        for step in named:
            print(f"    {step.name}: check says:", next(line for line in alarms if step.word in line), flush=True)
            step.undo()
            steps.remove(step)
        return bool(named)

    def _watch_outcome(self, name: str, at_least_s: float = 0, word: str = "") -> bool:
        """Complain of all that has gone wrong since the last call. Return whether all is well again.

        `check` may go on warning if it has the `word`.
        """
        self._checker.watch(at_least_s)
        is_settled = False

        def is_ok_or_named() -> bool:
            nonlocal is_settled
            is_settled, output = self._check()
            return is_settled or (bool(word) and word in output)

        if not self._is_served():
            self._complain(name, Harm.NOT_SERVED, f"{self._user.requests[-1].error}; {self._check()[1]}")
        elif not within(NOTICED_S, is_ok_or_named, every_s=1):
            self._complain(name, Harm.LASTING_ALARM, self._check()[1])
        requests = self._user.requests[self._first_request :]
        self._first_request += max((number for number, request in enumerate(requests) if request.server), default=0)
        if wrong := {request.error for request in requests if self._user.is_wrong(request)}:
            self._complain(name, Harm.WRONG_ANSWER, "; ".join(sorted(wrong)[:3]))
        wait_s = self._measure_wait([request.began + request.took_s for request in requests if request.server])
        servers = list(dict.fromkeys(request.server for request in requests if request.server))
        print(f"    longest wait: {wait_s:.1f} s; served by {', '.join(servers)}", flush=True)
        if wait_s > SWITCHOVER_S:
            self._complain(name, Harm.OUTAGE, f"{wait_s:.1f} s")
        if kills := self._take_kills():
            self._complain(name, Harm.KILLED, "; ".join(kills[:5]))
        return is_settled

    def _measure_wait(self, answered: list[float]) -> float:
        """Return the longest time between two answers, less what a busy host excuses."""
        offset = time.clock_gettime(time.CLOCK_BOOTTIME) - time.monotonic()
        moments = [round((moment + offset) * 1e6) for moment in answered]
        gaps = sorted(pairwise(moments), key=lambda gap: gap[1] - gap[0])
        return max((self._checker.own_s(*gap) for gap in gaps[-3:]), default=0)

    def _take_kills(self) -> list[str]:
        """Return the nodes that were powered off since the last call, and what systemd has logged about SIGKILL."""
        now = time.time()
        period = (f"--since=@{self._since:.6f}", f"--until=@{now:.6f}")
        self._since = now
        kills = []
        for name in self._lab.names:
            if self._lab.init_pid(name) != self._boots[name]:
                kills.append(f"{name} was powered off")
                self._boots[name] = self._lab.init_pid(name)
                continue
            journal = self._lab.run(name, "journalctl", "--output=cat", *period, "_PID=1")
            kills += [f"{name}: {line}" for line in journal.splitlines() if re.search(_KILLED, line)]
        return kills

    def _compare_service(self, name: str, node: str, before: dict[str, str]) -> None:
        """Complain of each fact that differs, under the name of the step that has changed it."""
        culprits = {step.fact: step.name for step in self._in_place}
        for fact, value in inventory.describe_service(self._lab, node, self._site, self._programs).items():
            if value != before[fact]:
                self._complain(culprits.get(fact, name), Harm.OTHER_SERVICE, f"{before[fact]!r} became {value!r}")

    def _is_served(self, by: str = "") -> bool:
        try:
            return bool(self._user.wait_served(by, SERVED_S))
        except LabError:
            return False

    def _check(self) -> tuple[bool, str]:
        """Return whether `check` is OK with a master that serves, and its output. No work is done on its node."""
        ignored = (f"--ignore={alarm}" for alarm in _IGNORED)
        check = self._lab.ask(self._lab.names[-1], "coroctl", "check", "-v", *ignored)
        return check.returncode == 0 and "SERVING" in check.stdout, re.sub(r" \| .*", "", check.stdout).strip()

    def _has_first_master(self) -> bool:
        return self._lab.roles(MASTER).get(self._lab.plan.node(MASTER).nodeid) == "M"

    def _move_back(self) -> None:
        def is_back() -> bool:
            if self._has_first_master():
                return True
            self._lab.ask(MASTER, "coroctl", "promote", MASTER, "--yes", timeout_s=RESTORED_S)
            return False

        assert within(RESTORED_S, is_back, every_s=1), f"{MASTER} does not become master: {self._check()[1]}"

    def _complain(self, step: str, harm: Harm, evidence: str) -> None:
        self.complaints.append(Complaint(step, harm, evidence))
        print("   ", self.complaints[-1], flush=True)
