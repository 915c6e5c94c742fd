"""A higher maxUnavailable lets the rollout of a DaemonSet pass the nodes that are down."""

import pytest

from tests.advice.cards import asked
from tests.replay.simulate.clusters import daemon_set, node

UNREACHABLE = "node.kubernetes.io/unreachable"
UP = ["b1", "b2", "b3", "b4"]
DOWN = ["a1", "a2"]


def dead(name):
    item = node(name)
    item["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    return item | {"spec": {"taints": [{"key": UNREACHABLE, "effect": "NoExecute"}]}}


def fixes_with(max_unavailable):
    rolling = {"maxUnavailable": max_unavailable}
    strategy = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling}}
    agent, *pods = daemon_set("agent", "100m", *DOWN, *UP, workload_spec=strategy)
    for pod_spec in (agent["spec"]["template"]["spec"], *(pod["spec"] for pod in pods)):
        pod_spec["tolerations"] = [{"operator": "Exists"}]
    for pod in pods[: len(DOWN)]:
        pod["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    nodes = [*(dead(name) for name in DOWN), *map(node, UP)]
    card = asked([*nodes, agent, *pods], "simulate-upgrade", "ds/agent", "--image", "app:2")
    return [fix for fix in card.shown if "maxUnavailable" in fix.action]


@pytest.mark.parametrize(("limit", "raised"), [(1, 3), (2, 4), ("20%", 4)])
def test_limit_is_raised_by_the_number_of_dead_nodes(limit, raised):
    (fix,) = fixes_with(limit)

    assert f"maxUnavailable to {raised} " in fix.action
    assert "4 of 6 new pods Ready: it waits for 2 nodes that are down (simulated)" in fix.text
    assert not fix.is_complete


def test_limit_that_already_reaches_the_other_nodes_is_not_raised():
    assert fixes_with(3) == []
