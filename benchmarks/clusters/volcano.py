"""Queues and PodGroups of Volcano. Half of the groups run; the others ask for more than is free."""

from __future__ import annotations

import random
from collections.abc import Iterator

from benchmarks.clusters.objects import Raw, manifest, node, node_name, pod, pod_spec, stored

MEMBERS = 4
SHAPES = ((1, "4Gi", 0), (2, "8Gi", 0), (4, "16Gi", 1), (8, "32Gi", 2))
"""What the pods of one group request: cpu, memory, GPUs."""


def cluster(*, nodes: int = 2000, groups: int = 5000, queues: int = 200) -> Iterator[Raw]:
    """Every other node has GPUs."""
    r = random.Random(1)
    for number in range(nodes):
        more: Raw = {"memory": "384Gi", "nvidia.com/gpu": "8"} if number % 2 else {}
        yield node(number, "96" if number % 2 else "16", **more)
    for number in range(queues):
        queue = manifest("Queue", f"queue-{number}", {"weight": 1 + number % 4})
        yield stored(queue, {"state": "Open"})
    for number in range(groups):
        cpu, memory, gpus = r.choice(SHAPES)
        name, runs = f"train-{number}", number % 2 == 0
        spec = {
            "minMember": MEMBERS,
            "queue": f"queue-{r.randrange(queues)}",
            "minResources": {"cpu": str(cpu * MEMBERS)},
        }
        yield stored(manifest("PodGroup", name, spec), {"phase": "Running" if runs else "Pending"})
        requests = {"memory": memory, **({"nvidia.com/gpu": str(gpus)} if gpus else {})}
        member = pod_spec(1000 * cpu, requests=requests, schedulerName="volcano")
        annotations = {"scheduling.k8s.io/group-name": name, "volcano.sh/task-spec": "worker"}
        for index in range(MEMBERS):
            place = 2 * (number // 2 * MEMBERS + index) + bool(gpus)
            home = node_name(place % nodes) if runs else ""
            yield pod(f"{name}-{index}", member, home, annotations=annotations)


SETTINGS = """
actions: "enqueue, allocate, preempt, reclaim, backfill"
tiers:
- plugins: [{name: priority}, {name: gang}, {name: conformance}]
- plugins: [{name: drf}, {name: predicates}, {name: proportion}, {name: nodeorder}]
"""


def full_cluster(*, nodes: int = 500, queues: int = 50) -> Iterator[Raw]:
    """A group of ten pods that needs five fills each node. The group "urgent" evicts some."""
    metadata = {"name": "volcano-scheduler-configmap", "namespace": "volcano-system"}
    data = {"volcano-scheduler.conf": SETTINGS}
    yield {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
    kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    yield {**kind, "metadata": {"name": "urgent"}, "value": 1000}
    for number in range(queues):
        yield stored(manifest("Queue", f"queue-{number}", {"weight": 1}), {"state": "Open"})
    for number in range(nodes):
        yield node(number, "20")
        spec = {"minMember": 5, "queue": f"queue-{number % queues}"}
        yield from _group(f"train-{number}", spec, 10, node_name(number))
    yield from _group(
        "urgent", {"minMember": 8, "queue": "queue-0", "priorityClassName": "urgent"}, 8
    )


def _group(name: str, spec: Raw, size: int, home: str = "") -> Iterator[Raw]:
    """A PodGroup with the pods of a ReplicaSet, which run on the node `home`, or else wait."""
    yield stored(manifest("PodGroup", name, spec), {"phase": "Running" if home else "Inqueue"})
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": name}
    annotations = {"scheduling.k8s.io/group-name": name, "volcano.sh/task-spec": "worker"}
    for index in range(size):
        member = pod(
            f"{name}-{index}",
            pod_spec(2000, schedulerName="volcano"),
            home,
            annotations=annotations,
        )
        member["metadata"]["ownerReferences"] = [{**owner, "controller": True}]
        yield member
