"""A cluster that shows prepared states of its manager at given times after the command, on a virtual clock."""

from coroctl.control.access.interface import CommandResult
from coroctl.control.draining.procedure import Draining
from coroctl.control.operations import OperationRequest
from coroctl.sources.feed import Update
from coroctl.sources.managers.forecast import forecasts


class Scripted:
    def __init__(self, snapshot, ask, timeout_s=300):
        """`ask` answers the forecast's requests."""
        self.snapshot = snapshot
        self.ask = ask
        self.later = {}
        """Functions that change the cluster, by the seconds after the first command."""
        self.result = CommandResult(0, "")
        self.ran = []
        self.steps = []
        self.now = 0.0
        self.draining = Draining(self, timeout_s)
        self.draining.clock = lambda: self.now
        self.draining.pause = self._pause

    def _pause(self, seconds):
        self.now += seconds
        for due in sorted(due for due in self.later if self.ran and due <= self.now):
            self.later.pop(due)()

    def latest(self):
        return Update(self.snapshot, self.now)

    def forecast(self, snapshot, questions):
        return forecasts(snapshot, questions, lambda verb, words: self.ask(verb, words))

    def run_manager_command(self, _snapshot, words):
        self.ran.append(" ".join(words))
        if isinstance(self.result, Exception):
            raise self.result
        return self.result

    def preflight(self, action, node):
        return self.draining.preflight(OperationRequest(action, node))

    def failures(self, action, node):
        return {check.name: check.reason for check in self.preflight(action, node).failing(())}

    def effects(self, action, node):
        found = self.preflight(action, node).effects
        return [f"{effect.what}: {effect.text}" for effect in found if effect.what != "assumes"]

    def carry_out(self, action, node, *force):
        operation = OperationRequest(action, node, force=frozenset(force))
        preflight = self.draining.preflight(operation)
        return self.draining.carry_out(operation, preflight, lambda step: self.steps.append(step.text))
