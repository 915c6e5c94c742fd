"""Manifests with pods about which Volcano decides."""

from __future__ import annotations

from typing import Any

import pytest

from kschedx.model.cluster.scheduling.pod_groups import MAX_PODS_PER_TASK
from tests.findings.sets import cluster, document, found, node, pod_spec, workload

pytestmark = pytest.mark.usefixtures("any_definition")

QUEUE = document(
    "scheduling.volcano.sh/v1beta1",
    "Queue",
    {"name": "default", "uid": "default"},
    spec={"weight": 1},
    status={"state": "Open"},
)
TWO = cluster(node("a"), node("b"), QUEUE)


def job(cpu: str, replicas: int, **spec: Any) -> str:
    task = {"name": "worker", "replicas": replicas, "template": {"spec": pod_spec(cpu)}}
    metadata = {"name": "train", "namespace": "prod"}
    return document("batch.volcano.sh/v1alpha1", "Job", metadata, spec={"tasks": [task], **spec})


CASES = {
    "a gang that fits": (job("2", 4), []),
    "a gang that is too large": (
        job("3", 3),
        [
            "unschedulable VolcanoJob prod/train: VolcanoJob prod/train would wait: "
            "queue default has too "
            "little cpu left to admit it"
        ],
    ),
    "fewer pods suffice": (job("3", 3, minAvailable=2), []),
    "a queue that does not exist": (
        job("1", 1, queue="night"),
        [
            "unschedulable VolcanoJob prod/train: VolcanoJob prod/train would wait: "
            "its queue night does not exist"
        ],
    ),
    "a Deployment of Volcano": (workload("Deployment", "web", 2, "1", schedulerName="volcano"), []),
    "a Deployment of Volcano that is too large": (
        workload("Deployment", "web", 3, "3", schedulerName="volcano"),
        [
            "unschedulable Deployment prod/web: 1 of the 3 pods of Deployment prod/web would "
            "not get a node: the cluster has too "
            "little free cpu"
        ],
    ),
}


@pytest.mark.parametrize(("new", "expected"), CASES.values(), ids=CASES)
def test_volcano_decides(new: str, expected: list[str]) -> None:
    assert [f"{rule} {subject}: {text}" for rule, subject, text in found(TWO, new)] == expected


@pytest.mark.parametrize(("spec", "rules"), [({}, ["not-checked"]), ({"minAvailable": 2}, [])])
def test_a_gang_beyond_the_simulated_pods_is_not_checked(spec, rules) -> None:
    new = job("1", MAX_PODS_PER_TASK + 1, **spec)

    assert [rule for rule, _, _ in found(TWO, new)] == rules


@pytest.mark.parametrize("new", [job("1", 1), CASES["a Deployment of Volcano"][0]])
def test_without_queues_nothing_is_said(new: str) -> None:
    [(rule, _, text)] = found(cluster(node("a"), complete=False), new)

    assert rule == "not-checked"
    assert "no PodGroup and Queue objects were read" in text
