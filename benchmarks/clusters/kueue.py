"""Kueue's queues in one tree of cohorts.

Some borrow, the quota is nearly used, and many jobs wait.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Iterator
from typing import Any

from benchmarks.clusters.objects import Raw, node, pod_spec

FLAVORS = ("reserved", "on-demand", "spot")
GPU = "nvidia.com/gpu"
GPUS = 16
"""The nominal quota of each queue in each flavor. Each GPU comes with 8 cores and 32Gi."""
PREEMPTION: tuple[Raw, ...] = (
    {},
    {"withinClusterQueue": "LowerPriority"},
    {"withinClusterQueue": "LowerPriority", "reclaimWithinCohort": "Any"},
    {"withinClusterQueue": "LowerOrNewerEqualPriority", "reclaimWithinCohort": "LowerPriority"},
)


def cluster(
    *,
    queues: int = 200,
    waiting: int = 5000,
    cohorts: int = 10,
    fair: bool = False,
    full: float = 0.95,
) -> Iterator[Raw]:
    """`full`: the part of the quota that running Workloads hold."""
    r = random.Random(1)
    yield node(0)
    settings = {"controller_manager_config.yaml": "fairSharing: {}" if fair else "{}"}
    metadata = {"name": "kueue-manager-config", "namespace": "kueue-system"}
    yield {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": settings}
    for name in FLAVORS:
        yield _object("ResourceFlavor", name, {"nodeLabels": {"example.com/capacity": name}})
    for number in range(cohorts):
        yield _object("Cohort", f"division-{number}", {"parentName": "company"})
    for number in range(queues):
        team = f"team-{number}"
        yield {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team}}
        yield _object("LocalQueue", "main", {"clusterQueue": team}, namespace=team)
        yield _object("ClusterQueue", team, _queue(r, f"division-{number % cohorts}"))
    greed = [r.choice((1, 2, 4)) for _ in range(queues)]
    used: Counter[str] = Counter()
    while used[flavor := min(FLAVORS, key=lambda name: used[name])] < full * GPUS * queues:
        team = f"team-{r.choices(range(queues), greed)[0]}"
        item, gpus = _workload(r, f"run-{used.total()}", team)
        used[flavor] += gpus
        yield item | {"status": _admitted(item, team, flavor, gpus)}
    for number in range(waiting):
        yield _workload(r, f"job-{number}", f"team-{r.randrange(queues)}")[0]


def _object(kind: str, name: str, spec: Raw, **metadata: Any) -> Raw:
    whole = {"name": name, "uid": name, **metadata}
    return {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": kind, "metadata": whole, "spec": spec}


def _amounts(gpus: int) -> dict[str, str]:
    return {"cpu": str(8 * gpus), "memory": f"{32 * gpus}Gi", GPU: str(gpus)}


def _queue(r: random.Random, cohort: str) -> Raw:
    quotas = [{"name": name, "nominalQuota": quota} for name, quota in _amounts(GPUS).items()]
    flavors = [{"name": name, "resources": quotas} for name in FLAVORS]
    return {
        "cohortName": cohort,
        "namespaceSelector": {},
        "queueingStrategy": "StrictFIFO" if r.random() < 0.1 else "BestEffortFIFO",
        "preemption": r.choice(PREEMPTION),
        "resourceGroups": [{"coveredResources": ["cpu", "memory", GPU], "flavors": flavors}],
    }


def _workload(r: random.Random, name: str, team: str) -> tuple[Raw, int]:
    """With the number of its GPUs. Its image differs from all others, as its template would."""
    count, gpus = r.choice((1, 1, 2, 2, 3, 4, 8)), r.choice((1, 1, 2, 4))
    template = {"spec": pod_spec(8000 * gpus, image=f"train:{name}", requests=_amounts(gpus))}
    pod_sets = [{"name": "main", "count": count, "template": template}]
    spec = {"queueName": "main", "priority": r.choice((0, 100, 100, 1000)), "podSets": pod_sets}
    created = f"2026-03-04T{r.randrange(20):02}:{r.randrange(60):02}:{r.randrange(60):02}Z"
    return _object("Workload", name, spec, namespace=team, creationTimestamp=created), count * gpus


def _admitted(item: Raw, queue: str, flavor: str, gpus: int) -> Raw:
    usage, since = _amounts(gpus), item["metadata"]["creationTimestamp"]
    assignment = {"name": "main", "flavors": dict.fromkeys(usage, flavor), "resourceUsage": usage}
    return {
        "admission": {"clusterQueue": queue, "podSetAssignments": [assignment]},
        "conditions": [
            {"type": kind, "status": "True", "reason": kind, "lastTransitionTime": since}
            for kind in ("QuotaReserved", "Admitted", "PodsReady")
        ],
    }
