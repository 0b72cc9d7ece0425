"""The faults that a replicated database must survive. Each function causes one; `Database.repair` ends it."""

from __future__ import annotations

import json
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING

from coroctl.lab.host.run import until
from coroctl.lab.plan import WITNESS
from tests.checker.recorder import now_us
from tests.lab.corolistener.replicated import bursts
from tests.lab.corolistener.replicated.baseline import DATA, Baseline, are_legitimate
from tests.safety import must_hold

if TYPE_CHECKING:
    from random import Random

    from tests.lab.corolistener.replicated.writers import Row, Writers
    from tests.lab.lab import Lab

WAIT_S = 180
HISTORIES = f"{DATA}/pg_wal/*.history"
_DROP_WAL = (
    "add table inet lag; add chain inet lag input { type filter hook input priority 0; }; "
    "add rule inet lag input iifname eth0 tcp sport 5432 drop"
)


class Database:
    """A lab with the recipe postgresql-replicated, and its clients."""

    def __init__(self, lab: Lab, writers: Writers, random: Random) -> None:
        self.lab, self.writers, self.random = lab, writers, random
        self.master = ""
        self.all_follow = False
        self.downtimes_s: list[float] = []
        self.failures = 0
        """Since all copies last followed."""
        self.single_failures = self.promotions_in_place = 0
        """These count the cases that were checked, so that a run without any does not pass."""
        self.copies: list[str] = []
        self.checkpoint_spans_mb: list[int] = []
        self._baseline: Baseline | None = None
        self._timeline = self._baseline_timeline = 0
        self._frozen: list[tuple[str, str]] = []

    @property
    def hosts(self) -> list[str]:
        return [host.name for host in self.lab.plan.hosts]

    @property
    def others(self) -> list[str]:
        """The standbys, and a witness."""
        return [name for name in self.lab.names if name != self.master]

    @property
    def standbys(self) -> list[str]:
        """By priority."""
        return [name for name in self.hosts if name != self.master]

    def files(self, name: str, pattern: str) -> list[Path]:
        return list(Path(f"/proc/{self.lab.init_pid(name)}/root").glob(pattern))

    def is_confirmed(self, name: str) -> bool:
        texts = [path.read_text() for path in self.files(name, "run/corolistener/replication.env")]
        return any(f"COROLISTENER_MASTER={name}\n" in text.replace('"', "").replace("'", "") for text in texts)

    def let_time_pass(self, longest_s: float) -> None:
        """Choose the moment of the next step. Nothing is awaited: any moment must be safe."""
        Event().wait(self.random.uniform(0, longest_s))

    def freeze(self, name: str, what: str = "all") -> None:
        self.lab.freeze(name, what)
        self._frozen.append((name, what))

    def wait_failover(self) -> None:
        """One fault in a healthy cluster must not need a repair. After an earlier one, waiting may be right."""
        if self.all_follow:
            since_us = now_us()
            self.downtimes_s.append((self.wait_successor().acknowledged_us - since_us) / 1e6)
        else:
            self.let_time_pass(8)

    def wait_successor(self) -> Row:
        """Return its first commit. The first promotion after all copies have followed must be in place."""
        row = self.writers.wait_rows(not_on=self.master)
        if row.timeline == self._baseline_timeline + 1:
            self._baseline.assert_promoted_in_place(row.node)
            self.promotions_in_place += 1
        return row

    def promote(self, name: str) -> None:
        """An earlier fault can bar the node for a while."""
        command = ("coroctl", "promote", name, "--yes")
        until(lambda: not self.lab.ask(name, *command, timeout_s=WAIT_S).returncode, WAIT_S, "a switchover", every_s=2)

    def burst(self, name: str) -> None:
        self.checkpoint_spans_mb += bursts.write(self.lab, name)

    def wait_commits(self) -> None:
        row = self.writers.wait_rows()
        self.master, self._timeline = row.node, row.timeline

    def wait_all_follow(self) -> None:
        for name in self.hosts:
            self.lab.until(lambda name=name: self._follows(name), WAIT_S, f"{name} to follow")
        until(self._is_unmarked, WAIT_S, "every copy to count again", every_s=0.5)
        self.wait_commits()
        self.all_follow = True
        if self._baseline:
            self._judge_copies()
        self._baseline, self._baseline_timeline, self.failures = Baseline(self.lab), self._timeline, 0

    def repair(self) -> None:
        self.all_follow = False
        self.lab.heal()
        while self._frozen:
            self.lab.thaw(*self._frozen.pop())
        for name in self.random.sample(self.lab.names, len(self.lab.names)):
            if not self.lab.is_on(name):
                self.lab.start(name)
        self.wait_commits()

    def _judge_copies(self) -> None:
        """A busy host can add a failure of its own, which shows as a further timeline."""
        copies, failures = self._baseline.copies(), max(self.failures, self._timeline - self._baseline_timeline)
        assert are_legitimate(copies, failures), f"copied in full after {failures} failure(s): {copies}"
        self.single_failures += failures == 1
        self.copies += [f"{name}: {reason}" for name, reason in copies.items()]

    def _is_unmarked(self) -> bool:
        shown = json.loads(self.lab.ask(self.lab.names[-1], "coroctl", "status", "--json").stdout or "{}")
        copies = [node["replica"] for node in shown.get("nodes", ()) if node["replica"]]
        states = {(one["state"], one["stale"]) for one in copies}
        return len(copies) == len(self.hosts) and states == {("primary", "off"), ("following", "off")}

    def _follows(self, name: str) -> bool:
        if self.lab.ask(name, "coroctl", "postgresql", "status").returncode == 0:
            return True
        Event().wait(0.5)  # each question costs processor time that the nodes need
        return False


def power_of_the_master(database: Database) -> None:
    database.lab.kill(database.master)
    database.wait_failover()


def power_of_a_standby(database: Database) -> None:
    database.lab.kill(database.random.choice(database.standbys))
    if database.all_follow:
        database.wait_commits()


def power_of_all(database: Database) -> None:
    """At one moment, or one node after the other."""
    lab, random = database.lab, database.random
    if random.random() < 0.5:
        lab.kill(*lab.names)
    else:
        for name in random.sample(lab.names, len(lab.names)):
            lab.kill(name)


def network_of_the_master(database: Database) -> None:
    database.random.choice([database.lab.isolate, database.lab.unplug])(database.master)
    database.wait_failover()


def partition_in_which_clients_reach_all(database: Database) -> None:
    database.lab.part([database.master], database.others)
    database.wait_failover()


def frozen_master(database: Database) -> None:
    database.freeze(database.master)
    database.wait_failover()


def frozen_daemon_and_guard(database: Database) -> None:
    """Nothing stops the primary, and its replicas reach it. Only their term limit keeps it from acknowledging."""
    database.freeze(database.master, "corolistener-guard")
    database.freeze(database.master, "corolistener")
    if len(database.hosts) > 2:
        database.wait_failover()
    elif database.all_follow:  # A single copy is refused while a member of corosync cannot store the change.
        until(lambda: database.is_confirmed(database.standbys[0]), WAIT_S, "a successor")
    database.let_time_pass(2 if len(database.hosts) > 2 else 30)


def frozen_standby_and_power_of_the_master(database: Database) -> None:
    database.freeze(database.random.choice(database.standbys))
    if database.all_follow:
        database.wait_commits()
    database.lab.kill(database.master)
    database.let_time_pass(3)


def lagging_successor(database: Database) -> None:
    """The node with the best priority lacks acknowledged commits when the master fails."""
    database.wait_all_follow()
    lagging = database.standbys[0]
    database.lab.run(lagging, "nft", _DROP_WAL)
    database.writers.wait_rows(count=20)
    database.lab.kill(database.master)
    database.lab.run(lagging, "nft", "delete table inet lag")
    database.wait_failover()


def second_failure_during_the_promotion(database: Database) -> None:
    database.wait_all_follow()
    lab, random = database.lab, database.random
    known = max(path.name for path in database.files(database.master, HISTORIES))
    lab.kill(database.master)
    confirmed = until(lambda: next(filter(database.is_confirmed, database.standbys), None), WAIT_S, "a successor")

    def opened() -> bool:
        return any(path.name > known for name in database.standbys for path in database.files(name, HISTORIES))

    if random.random() < 0.75:
        until(opened, WAIT_S, "a new timeline", every_s=0.005)
    database.let_time_pass(random.choice([0.05, 0.5]))
    lab.kill(confirmed if random.random() < 0.75 else next(name for name in database.others if name != confirmed))
    # The two nodes that run now decide without the one that may have opened a timeline.
    lab.start(database.master)
    database.wait_commits()


def second_failure_during_the_rewind(database: Database) -> None:
    database.wait_all_follow()
    former = database.master
    database.lab.part([former], database.others)  # its clients' commits stay unacknowledged, and must be undone
    database.wait_failover()
    database.wait_commits()
    database.lab.heal()

    def rewinding_or_done() -> bool:
        notes = [path.read_text() for path in database.files(former, "run/postgresql/coroctl/note")]
        done = any(f"following {database.master}" in note for note in notes)
        return done or bool(database.files(former, f"{DATA}.coroctl/incomplete"))

    until(rewinding_or_done, WAIT_S, f"{former} to rejoin", every_s=0.01)
    database.let_time_pass(0.3)
    database.lab.kill(database.random.choice([former, database.master]))


def killed_primary(database: Database) -> None:
    database.wait_all_follow()
    database.lab.kill_processes(database.master, "coroctl-postgresql")


def switchover(database: Database) -> None:
    database.wait_all_follow()
    database.promote(database.random.choice(database.standbys))
    database.wait_successor()


def hung_primary(database: Database) -> None:
    database.wait_all_follow()
    database.lab.freeze(database.master, "coroctl-postgresql")
    database.wait_commits()


def power_of_the_witness(database: Database) -> None:
    database.lab.kill(WITNESS)
    if database.all_follow:
        database.wait_commits()


def power_of_the_only_current_copy(database: Database) -> None:
    """The standby runs, but lacks the commits that the master has acknowledged alone. It must not take over."""
    database.wait_all_follow()
    [stale] = database.standbys
    database.lab.run(stale, "nft", _DROP_WAL)
    database.writers.wait_rows(count=20)
    database.lab.kill(database.master)
    database.lab.run(stale, "nft", "delete table inet lag")

    def waits() -> bool:
        must_hold(not database.is_confirmed(stale), f"{stale} has taken over with a stale copy")
        return "accept-data-loss" in database.lab.ask(stale, "coroctl", "status", "--json").stdout

    until(waits, WAIT_S, f"{stale} to wait for the data of {database.master}", every_s=1)


DOUBLE = (power_of_all, second_failure_during_the_promotion, second_failure_during_the_rewind)
"""In these, a second failure can interrupt the recovery from the first."""
_ANYWHERE = (
    power_of_the_master,
    power_of_a_standby,
    power_of_all,
    network_of_the_master,
    partition_in_which_clients_reach_all,
    frozen_master,
    frozen_daemon_and_guard,
    frozen_standby_and_power_of_the_master,
    second_failure_during_the_promotion,
    second_failure_during_the_rewind,
    killed_primary,
    hung_primary,
    switchover,
)
ON_THREE_NODES = (*_ANYWHERE, lagging_successor)
ON_TWO_HOSTS = (*_ANYWHERE, power_of_the_witness, power_of_the_only_current_copy)

ONCE_ON_TWO_HOSTS = (
    power_of_the_master,
    power_of_a_standby,
    frozen_daemon_and_guard,
    power_of_the_witness,
    power_of_the_only_current_copy,
)
ONCE_ON_THREE_NODES = tuple(fault for fault in ON_THREE_NODES if fault not in ONCE_ON_TWO_HOSTS)
"""Together, these two have each kind of fault once."""
