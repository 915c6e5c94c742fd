"""`check` of a rollout that waits for something outside the simulation."""

import copy

import pytest

from tests.findings.resources import NODES, elasticsearch
from tests.replay.simulate.custom_workloads import clone_set, hooked
from tests.replay.simulate.operators import eck
from tests.screens import flat

STRICT = ("--fail-on", "not-checked")


@pytest.mark.parametrize(("health", "held"), [("red", True), ("yellow", True), ("green", False)])
def test_bad_health_gets_a_note(run, health, held):
    stored = {**elasticsearch("1"), "status": {"health": health}}
    cluster, change = [*NODES, *eck("x", "1", *"abc"), stored], [elasticsearch("2")]
    got = run(cluster, change, *STRICT)

    assert (run(cluster, change).code, got.code) == (0, int(held))
    assert (f"while the health is {health}" in flat(got.out)) == held


@pytest.mark.parametrize(("state", "held"), [("PreparingDelete", True), ("", False)])
def test_hook_that_holds_a_pod_gets_a_note(run, state, held):
    objects = hooked(clone_set("1", *"abc"), "preDelete", state)
    new = copy.deepcopy(objects[0])
    new["spec"]["template"]["spec"]["containers"][0]["image"] = "web:next"
    got = run([*NODES, *objects], [new], *STRICT)

    assert (got.code, "waits for its preDelete hook" in flat(got.out)) == (int(held), held)
