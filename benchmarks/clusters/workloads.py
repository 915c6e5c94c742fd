"""Nodes that ten pods each fill, pods of 300 workloads, and pods that wait for free resources."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from benchmarks.clusters.objects import (
    ZONE,
    Raw,
    apart,
    budget,
    manifest,
    node,
    node_name,
    pod,
    pod_spec,
    running,
    spread_over_zones,
    stored,
    workload,
)

WORKLOADS = 300
PODS_PER_NODE = 10
DATABASE = 30


def homes(nodes: int) -> dict[str, list[str]]:
    """The nodes of each workload's pods."""
    found: dict[str, list[str]] = defaultdict(list)
    for index in range(nodes * PODS_PER_NODE):
        number, slot = divmod(index, PODS_PER_NODE)
        mine = slot == 0 and number < DATABASE
        found["database" if mine else f"app-{index % (WORKLOADS - 1):03}"].append(node_name(number))
    return dict(sorted(found.items()))


def kind_of(name: str) -> str:
    return "StatefulSet" if name == "database" or name.endswith("5") else "Deployment"


def cluster(*, nodes: int = 1000, cpu: str = "10") -> Iterator[Raw]:
    """Every tenth node has half a cpu left; the others have `cpu`, and pods that use 10 of it."""
    yield storage_class()
    for number in range(nodes):
        yield node(number, cpu if number % 10 else "10500m")
    for name, places in homes(nodes).items():
        yield from running(kind_of(name), name, pod_spec(1000), places)


def waiting(count: int = 200, kinds: int = 20) -> Iterator[Raw]:
    """Some of them fit what a rollout frees."""
    for index in range(count):
        kind = index % kinds
        yield pod(f"waiting-{index:03}", pod_spec(600 + 100 * kind), labels={"job": f"job-{kind}"})


def many_kinds(count: int = 300, kinds: int = 30) -> Iterator[Raw]:
    """Pods that differ in what they request, and in what else they ask of a node."""
    for index in range(count):
        kind = index % kinds
        app = f"queued-{kind}"
        more = (
            {},
            spread_over_zones(app),
            {"nodeSelector": {ZONE: "z1"}},
            apart(app),
        )[kind % 4]
        yield pod(f"waiting-{index:03}", pod_spec(600 + 100 * kind, **more), labels={"app": app})


def manifests(*, nodes: int = 1000) -> Iterator[Raw]:
    """200 for `check`: 110 new workloads, 20 budgets, and 70 Deployments with a change."""
    for n in range(80):
        when_not = "ScheduleAnyway" if n % 4 else "DoNotSchedule"
        more = {} if n % 2 else spread_over_zones(f"new-{n}", when_not)
        yield workload("Deployment", f"new-{n}", pod_spec(500 + 10 * n, **more), replicas=3)
    claim = {
        "metadata": {"name": "data"},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "fast",
            "resources": {"requests": {"storage": "1Gi"}},
        },
    }
    for n in range(20):
        more_spec = {"replicas": 3, "volumeClaimTemplates": [claim]}
        yield workload("StatefulSet", f"db-{n}", pod_spec(1000, **apart(f"db-{n}")), **more_spec)
        yield budget(f"db-{n}")
    for n in range(8):
        spec = pod_spec(20_000 if n < 2 else 2000, restartPolicy="Never")
        yield workload("Job", f"job-{n}", spec, parallelism=4)
    for n in range(2):
        yield workload("DaemonSet", f"agent-{n}", pod_spec(100))
    deployments = [item for item in homes(nodes).items() if kind_of(item[0]) == "Deployment"]
    for n, (name, places) in enumerate(deployments[:70]):
        spec = pod_spec(1000, image="app:2") if n < 68 else pod_spec(1500)
        yield workload("Deployment", name, spec, replicas=len(places))


def storage_class() -> Raw:
    """For the claims of `manifests`. Its fields stand beside the metadata."""
    item = stored(manifest("StorageClass", "fast", {}))
    del item["spec"]
    class_fields = {
        "provisioner": "disk.csi.example.com",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    return {**item, **class_fields}
