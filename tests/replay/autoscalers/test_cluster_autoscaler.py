"""Node groups: which there are, what a new node of each has, and what the autoscaler says."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
import pytest

from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.event import Event
from kschedx.model.api.node import Node
from kschedx.replay.autoscalers.cluster_autoscaler.answers import NodeGroupAnswers
from kschedx.replay.autoscalers.cluster_autoscaler.groups import node_groups
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.builders import RELEASE, cluster, node, pod

GROUP = {"eks.amazonaws.com/nodegroup": "workers"}
ZONE = "topology.kubernetes.io/zone"


def status(*groups: Mapping[str, Any]) -> ConfigMap:
    data = {"status": json.dumps({"nodeGroups": groups, "autoscalerStatus": "Running"})}
    metadata = {"name": STATUS_CONFIG_MAP, "namespace": "kube-system"}
    return msgspec.convert({"metadata": metadata, "data": data}, ConfigMap)


def group(name: str = "eks-workers-1", most: int = 5, **more: Any) -> Mapping[str, Any]:
    health = {"status": "Healthy", "cloudProviderTarget": 1, "maxSize": most}
    return {"name": name, "health": health, **more}


def worker(name: str = "n1", zone: str = "a", **more: Any) -> Node:
    return node(name, labels={**GROUP, ZONE: zone}, **more)


def taint(key: str) -> Mapping[str, str]:
    return {"key": key, "effect": "NoSchedule"}


def answer(
    nodes: Sequence[Node], reported: ConfigMap | None, spec: Mapping[str, Any], cpu: str
) -> ScaleUpReport:
    full = [pod(f"old-{member.name}", requests={"cpu": "4"}, node=member.name) for member in nodes]
    waiting = pod("new", requests={"cpu": cpu}, spec=spec)
    held = cluster(*nodes, *full, waiting, *filter(None, [reported]))
    return ScaleUpReport(NodeGroupAnswers(held, KubeScheduler(RELEASE)).predict_scale_up(waiting))


ZONE_B = {"nodeSelector": {ZONE: "b"}}
CASES: dict[str, tuple[Sequence[Node], ConfigMap | None, Mapping[str, Any], str]] = {
    "a new node takes it": (
        [worker()],
        status(group()),
        {},
        "Cluster Autoscaler would add a node: node group workers",
    ),
    "no autoscaler reports": (
        [worker()],
        None,
        {},
        "Cluster Autoscaler may or may not add a node: "
        "one of node group workers would take the pod, but the autoscaler's status was not read",
    ),
    "a new node has no taint of its condition": (
        [worker(taints=[taint("node.kubernetes.io/disk-pressure")])],
        status(group()),
        {},
        "Cluster Autoscaler would add a node: node group workers",
    ),
    "a start-up taint that the autoscaler does not know stays": (
        [worker(taints=[taint("example.com/starting")])],
        status(group()),
        {},
        (
            "a new node would not take the pod: "
            "does not tolerate taint example.com/starting:NoSchedule"
        ),
    ),
    "a person has cordoned the only node": (
        [worker(unschedulable=True)],
        status(group()),
        {},
        "its Ready nodes are cordoned, and the autoscaler may expect a new one to differ from them",
    ),
    "the autoscaler removes the only node": (
        [worker(unschedulable=True, taints=[taint("ToBeDeletedByClusterAutoscaler")])],
        status(group()),
        {},
        "Cluster Autoscaler would add a node: node group workers",
    ),
    "the autoscaler manages other groups only": (
        [worker()],
        status(),
        {},
        "Cluster Autoscaler does not manage it",
    ),
    "its last nodes are still starting": (
        [worker()],
        status(
            group(health={"status": "Healthy", "cloudProviderTarget": 3, "maxSize": 3}),
        ),
        {},
        "it is at its maximum of 3 nodes, but 2 nodes start now and may take the pod",
    ),
    "unhealthy": (
        [worker()],
        status({**group(), "health": {"status": "Unhealthy", "maxSize": 5}}),
        {},
        "too many of its nodes are unhealthy",
    ),
    "clouds have a group for each zone, one is full": (
        [worker(), worker("n2", "b")],
        status(group("eks-workers-1", 1), group("eks-workers-2", 5)),
        {},
        "Cluster Autoscaler would add a node: node group workers",
    ),
    "only one zone of several suits": (
        [worker(), worker("n2", "b")],
        status(group()),
        ZONE_B,
        "its next node may come in any of 2 zones, and the pod needs b",
    ),
    "a pod that may be lost": (
        [worker()],
        status(group()),
        {"priority": -11},
        "Cluster Autoscaler would add no node: it ignores pods with a priority below -10",
    ),
    "no group at all": (
        [node()],
        status(),
        {},
        "Cluster Autoscaler would add no node: there is no node group",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_answer_says_whether_and_why_a_node_group_grows(case: str) -> None:
    nodes, reported, spec, expected = CASES[case]

    found = answer(nodes, reported, spec, "1")

    assert expected in (found.message, *(group_answer.reason for group_answer in found.answers))


def test_no_node_is_added_for_a_pod_larger_than_the_nodes() -> None:
    found = answer([worker()], status(group()), {}, "5")

    assert found.adds is False
    assert found.answers[0].remedy == ""


def test_groups_from_node_labels_and_from_the_status_are_merged() -> None:
    nodes = worker("n2"), worker("n1"), node("n3"), node("n4")

    groups = node_groups(cluster(*nodes, status(group(), group("eks-gpu-1"))))

    members = {node_group.name: sorted(node_group.nodes) for node_group in groups}
    assert members == {"eks-gpu-1": [], "workers": ["n1", "n2"]}


@pytest.mark.parametrize(("value", "adds"), [("gpu", False), ("other", None)])
def test_group_without_nodes_has_the_taint_that_events_name_after_it(value, adds) -> None:
    message = f"pod didn't trigger scale-up: 1 node(s) had untolerated taint {{dedicated: {value}}}"
    about = {"metadata": {"name": "e"}, "reason": "NotTriggerScaleUp", "message": message}
    empty = {"name": "eks-gpu-1", "health": {"status": "Healthy", "maxSize": 5}}
    full, waiting = pod("old", requests={"cpu": "4"}, node="n1"), pod("new", requests={"cpu": "1"})
    objects = worker(), full, waiting, status(group(most=1), empty), msgspec.convert(about, Event)

    found = NodeGroupAnswers(cluster(*objects), KubeScheduler(RELEASE)).predict_scale_up(waiting)

    assert found.adds_node is adds


def test_group_that_the_pod_selects_is_the_one_whose_reason_is_told() -> None:
    gpu = node("n2", labels={"eks.amazonaws.com/nodegroup": "zgpu"}, taints=[taint("gpu")])
    selector = {"nodeSelector": {"eks.amazonaws.com/nodegroup": "zgpu"}}

    found = answer([worker(), gpu], status(group(), group("eks-zgpu-1")), selector, "1")

    assert found.headline.startswith("Cluster Autoscaler adds no node to node group zgpu: ")
