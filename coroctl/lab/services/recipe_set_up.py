"""Sets a recipe up on the running nodes of a lab, with the commands that ``coroctl init --recipe`` prints for users."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from coroctl import shell_commands as shell
from coroctl.conf.cluster import Cluster
from coroctl.errors import LabError
from coroctl.lab import node
from coroctl.lab.host.run import attempt
from coroctl.lab.plan import NodePlan, Plan
from coroctl.recipes.recipe import Copy, On, Recipe, filled

_SCRIPT_S = 300

# A lab's node boots into a target of its own.
_ENABLE_IN_LAB = """\
for unit in /etc/systemd/system/multi-user.target.wants/*; do
    [ ! -L "$unit" ] || cp -P "$unit" /etc/systemd/system/coroctl-lab.target.wants/
done
"""


def set_up(plan: Plan, recipe: Recipe, cluster: Cluster) -> None:
    """Do everything that comes before the start of corolistener."""
    values = recipe.values(cluster, cluster.nodes[0])
    first, *others = plan.hosts
    nodes = {On.FIRST: [first], On.OTHERS: others, On.ALL: [first, *others]}
    _run(
        plan,
        nodes[On.ALL],
        f"{filled(recipe.lab.before, values)}\ncoroctl init --recipe {recipe.name} --files-only --yes",
    )
    for step in recipe.steps:
        if isinstance(step, Copy):
            receive = shell.install("/dev/stdin", step.path, step.mode, "-o", step.owner)
            _run(plan, others, receive, stdin=node.run_on(plan, first, "cat", step.path))
        else:
            _run(plan, nodes[step.on], filled(step.command, values))
    _run(plan, nodes[On.ALL], f"mkdir -p /etc/systemd/system/coroctl-lab.target.wants\n{_ENABLE_IN_LAB}")


def finish(plan: Plan, recipe: Recipe, cluster: Cluster) -> None:
    """Do what comes after the start of corolistener."""
    if recipe.lab.after:
        _run(plan, [plan.nodes[0]], filled(recipe.lab.after, recipe.values(cluster, cluster.nodes[0])))


def _run(plan: Plan, nodes: list[NodePlan], script: str, *, stdin: str = "") -> None:
    def on(each: NodePlan) -> None:
        words = [*node.enter(plan, each), "sh", "-ec", f"exec 2>&1\n{script}"]
        result = attempt(words, stdin=stdin, timeout_s=_SCRIPT_S)
        if result.returncode:
            raise LabError(f"on {each.name}, this failed:\n{script.strip()}\n{result.stdout.strip()}")

    with ThreadPoolExecutor(max_workers=8) as pool:
        list(pool.map(on, nodes))
