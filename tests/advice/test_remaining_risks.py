"""A fix for one of several victims says what becomes of the others."""

import json

from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat


def screen_of_scaling(folder, may_move=()):
    """Return the details on two new pods of run, which preempt all four apps.

    Only the apps with the numbers in `may_move` can use the spare node.
    """
    placed = {"nodeSelector": {"pool": "p"}}
    nodes = [node(name, labels={"pool": "p"}) for name in "abz"] + [node("s")]
    apps = [
        item
        for number, name in enumerate("aabb")
        for item in deployment(
            f"app{number}", "1500m", name, **({} if number in may_move else placed)
        )
    ]
    high = {"kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    run = deployment("run", "3", "z", priority=9, priorityClassName="high", **placed)
    items = [high | {"apiVersion": "scheduling.k8s.io/v1"}, *nodes, *apps, *run]
    file = folder / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    command = "kubectl", "scale", "deploy/run", "--replicas=3"
    return flat(ask("try", "-f", str(file), "--complete", "--details", "--", *command).out)


def test_fix_names_the_victims_that_it_does_not_help(tmp_path):
    first, _, others = screen_of_scaling(tmp_path).partition(" 2. Or ")

    assert "and 3 more workloads are helped" in first
    assert "would still" not in first
    assert "app1, app2 and app3 would still end with fewer Ready pods" in others


def test_fix_accounts_for_victims_with_another_kind_of_loss(tmp_path):
    first, _, others = screen_of_scaling(tmp_path, may_move=(2, 3)).partition(" 2. Or ")

    assert "3 more workloads are affected" in first
    assert "and 3 more workloads are helped" in first
    assert "app2 and app3 would still lack Ready pods for a time" in others
