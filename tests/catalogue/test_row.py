import pytest

from coroctl.catalogue.row import fields_of, fill, outline

NAMES = {1: "alpha", 2: "beta"}


@pytest.mark.parametrize(
    ("template", "fields", "text"),
    [
        ("{node:node} is offline", {"node": 1}, "alpha is offline"),
        ("{node:node} is offline", {"node": 9}, "node 9 is offline"),
        ("waits for {nodes:nodes}", {"nodes": (2,)}, "waits for beta"),
        ("waits for {nodes:nodes}", {"nodes": [1, 2, 3]}, "waits for alpha, beta and node 3"),
        ("{n:count VM}, {m:count VM}", {"n": 1, "m": 0}, "1 VM, 0 VMs"),
        ("stopped[: {why}]", {"why": ""}, "stopped"),
        ("stopped[: {why}]", {}, "stopped"),
        ("stopped[ after {n:int} tries]", {"n": 0}, "stopped after 0 tries"),
        ("stopped[: {why}]", {"why": "[{why}] \\1"}, "stopped: [{why}] \\1"),
        ("{n:int} at {at:clock} on {nodes:nodes}", {"n": "many", "at": 1e99, "nodes": 7}, "many at 1e+99 on 7"),
        ("{why}", {}, "?"),
    ],
)
def test_fill(template, fields, text):
    assert fill(template, fields, NAMES) == text


def test_a_template_declares_its_fields():
    template = "{node:node} has {n:count VM}[: {why}]"
    assert fields_of(template) == {"node": "node", "n": "count", "why": "text"}
    assert outline(template) == "NODE has N VMs: WHY"
