"""Nodes that do not exist yet declare the features of the kubelet that they would have."""

import pytest

from tests.changes.detection.manifests import deployment, saved
from tests.changes.detection.recordings import report_of
from tests.replay.autoscalers.node_pools import item, node_pool

FEATURE = "RestartAllContainersOnContainerExits"
RULE = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [88]}}
RESTARTING = deployment({"restartPolicy": "Always", "restartPolicyRules": [RULE]})


def verdict(folder, *options):
    file = saved(folder, RESTARTING)
    report = report_of("check", file, "--no-config", "--k8s-version", "1.36", *options)
    return report["assessment"]["verdict"]


def cordoned_node(name, created, features):
    meta = {"labels": {"karpenter.sh/nodepool": "web"}, "creationTimestamp": created}
    status = {
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "10"},
        "conditions": [{"type": "Ready", "status": "True"}],
        "declaredFeatures": features,
    }
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    spec = {"unschedulable": True, "taints": [taint]}
    return item("Node", name, meta=meta, spec=spec, status=status)


@pytest.mark.parametrize(("old", "new"), [([], [FEATURE]), ([FEATURE], [])])
def test_a_new_node_of_karpenter_has_the_features_of_the_newest_one(old, new, tmp_path):
    nodes = (
        cordoned_node("b", "2025-01-01T00:00:00Z", old),
        cordoned_node("a", "2025-06-01T00:00:00Z", new),
    )
    cluster = saved(tmp_path, node_pool(cpu=100), *nodes, name="cluster.json")

    assert (verdict(tmp_path, "-f", cluster, "--complete") == "ok") is bool(new)


def test_assumed_nodes_have_the_features_that_the_pods_need(tmp_path):
    assert verdict(tmp_path, "--no-cluster") == "ok"
