"""A higher maxUnavailable lets the rollout of a DaemonSet pass the nodes that are down."""

import pytest

from tests.advice.cards import asked, output_of
from tests.replay.simulate.clusters import daemon_set, node
from tests.screens import Screen

UNREACHABLE = "node.kubernetes.io/unreachable"
UP = ["b1", "b2", "b3", "b4"]
DOWN = ["a1", "a2"]
UPGRADE = ("simulate-upgrade", "ds/agent", "--image", "app:2")
SKIPPED = "a1 and a2 are down, and are not updated until they are back"


def dead(name):
    item = node(name)
    item["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    taints = [{"key": UNREACHABLE, "effect": effect} for effect in ("NoSchedule", "NoExecute")]
    return item | {"spec": {"taints": taints}}


def cluster_with(max_unavailable, toleration):
    rolling = {"maxUnavailable": max_unavailable}
    strategy = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling}}
    agent, *pods = daemon_set("agent", "100m", *DOWN, *UP, workload_spec=strategy)
    for pod_spec in (agent["spec"]["template"]["spec"], *(pod["spec"] for pod in pods)):
        pod_spec["tolerations"] = [{"operator": "Exists", **toleration}]
    for pod in pods[: len(DOWN)]:
        pod["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    nodes = [*(dead(name) for name in DOWN), *map(node, UP)]
    return [*nodes, agent, *pods]


def fixes_with(max_unavailable, **toleration):
    card = asked(cluster_with(max_unavailable, toleration), *UPGRADE)
    return [fix for fix in card.shown if "maxUnavailable" in fix.action]


@pytest.mark.parametrize(("limit", "raised"), [(1, 3), (2, 4), ("20%", 4)])
def test_limit_is_raised_by_the_number_of_dead_nodes(limit, raised):
    (fix,) = fixes_with(limit)

    assert f"maxUnavailable to {raised} " in fix.action
    assert "4 of 6 new pods Ready: it waits for 2 nodes that are down (simulated)" in fix.text
    assert not fix.is_complete


def test_limit_that_already_reaches_the_other_nodes_is_not_raised():
    assert fixes_with(3) == []


def test_complete_rollout_names_the_nodes_that_it_leaves_out():
    screen = Screen.of(output_of(cluster_with(3, {"effect": "NoExecute"}), *UPGRADE))

    assert screen.verdict.startswith("OK: ")
    assert screen.rows["Nodes"] == SKIPPED
    assert "Unsure" not in screen.rows


def test_fix_that_completes_the_rollout_names_them_too():
    (fix,) = fixes_with(1, effect="NoExecute")

    assert "maxUnavailable to 3 " in fix.action
    assert fix.is_complete
    assert SKIPPED in fix.text
