"""A GPU cluster of 1,523 real nodes, filled with real requests until 200 Jobs wait.

The two tables beside this file are Alibaba's cluster-trace-gpu-v2023, published with "Beware of
Fragmentation" (Weng et al., USENIX ATC 2023): openb_node_list_all_node.csv and
openb_pod_list_gpuspec33.csv of hkust-adsl/kubernetes-scheduler-simulator (Apache-2.0).
"""

from __future__ import annotations

import csv
import gzip
from collections.abc import Iterator
from pathlib import Path

from benchmarks.clusters.objects import HOST, Raw, manifest, pod, stored, workload

MODEL, GPU = "nvidia.com/gpu.product", "nvidia.com/gpu"
PRIORITIES = {"Guaranteed": 3000, "LS": 2000, "Burstable": 1000, "BE": 0}
MAX_PODS = 110


def table(name: str) -> list[dict[str, str]]:
    with gzip.open(Path(__file__).with_name(f"trace-{name}.csv.gz"), "rt") as file:
        return list(csv.DictReader(file))


def amounts(cpu: int, memory: int, gpus: int, *_: int) -> Raw:
    return {"cpu": f"{cpu}m", "memory": f"{memory}Mi", **({GPU: str(gpus)} if gpus else {})}


def job(row: dict[str, str], needs: list[int], models: list[str], home: str) -> Iterator[Raw]:
    """Yield a Job and its pod. No pod preempts, so that the cluster is stable."""
    name, limits = row["name"].replace("pod", "job"), {GPU: str(needs[2])} if needs[2] else {}
    resources = {"requests": amounts(*needs), "limits": limits}
    spec: Raw = {"containers": [{"name": "main", "image": "task:1", "resources": resources}]}
    spec |= {"restartPolicy": "Never", "priorityClassName": row["qos"].lower()}
    if models:
        terms = [{"matchExpressions": [{"key": MODEL, "operator": "In", "values": models}]}]
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
        spec["affinity"] = {"nodeAffinity": required}
    yield stored(workload("Job", name, spec), {"active": 1})
    admitted = {**spec, "priority": PRIORITIES[row["qos"]], "preemptionPolicy": "Never"}
    yield pod(row["name"], admitted, home, ("Job", name), labels={"app": name})


def cluster(waiting: int = 200) -> Iterator[Raw]:
    """Pods arrive in the order of the table, and each gets the node that is the least allocated."""
    for name, value in PRIORITIES.items():
        kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": value}
        yield {**kind, "metadata": {"name": name.lower()}, "preemptionPolicy": "Never"}
    sizes, model_of = {}, {}
    for row in table("nodes"):
        name, model = row["sn"], row["model"]
        sizes[name] = [int(row["cpu_milli"]), int(row["memory_mib"]), int(row["gpu"]), MAX_PODS]
        model_of[name], room = model, {**amounts(*sizes[name]), "pods": str(MAX_PODS)}
        item = manifest("Node", name, {}, labels={HOST: name, **({MODEL: model} if model else {})})
        yield stored(item, {"capacity": room, "allocatable": room})
    free = {name: list(size) for name, size in sizes.items()}
    for row in table("pods"):
        needs = [int(row["cpu_milli"]), int(row["memory_mib"]), int(row["num_gpu"]), 1]
        models = sorted(set(filter(None, row["gpu_spec"].split("|"))))
        left = {
            name: sum((has[n] - needs[n]) / sizes[name][n] for n in (0, 1))
            for name, has in free.items()
            if (not models or model_of[name] in models)
            and all(map(int.__le__, needs, has, strict=False))
        }
        if home := max(left, key=left.__getitem__, default=""):
            free[home] = [has - need for has, need in zip(free[home], needs, strict=True)]
        yield from job(row, needs, models, home)
        if not (waiting := waiting - (not home)):
            return
