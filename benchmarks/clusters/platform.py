"""A company's platform: an autoscaler of nodes, a mesh, autoscalers of pods, budgets and Argo CD.

The nodes are nearly full, as an autoscaler keeps them. Other teams' workloads and the pods that
wait grow with the number of nodes. The workloads that QUESTIONS name keep their size.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from heapq import heapreplace
from itertools import count

from benchmarks.clusters.karpenter import READY
from benchmarks.clusters.objects import (
    Raw,
    apart,
    budget,
    manifest,
    node,
    node_name,
    pod,
    pod_spec,
    spread_over_zones,
    stored,
    workload,
)

MIN_NODES = 60
QUESTIONS = {
    "why": "why deploy/payments -n prod",
    "why-all": "why",
    "preempt": "preempt prod/report-1-0 --priority-class high",
    "upgrade": "simulate-upgrade deploy/web -n prod --requests main:cpu=1500m",
    "drain": "simulate-drain node-0000 node-0001 node-0002 --ignore-daemonsets",
    "check": "check platform-manifests.json",
}
"""The arguments of each question, by name. `check` reads the objects of `manifests`."""

POOLS = {"general": 7, "data": 1, "payments": 1, "batch": 1}
"""The tenths of all nodes that each pool has. All but the first have a taint."""
AT_LIMIT = ("payments", "batch")
CPU = 8
DAEMONS = ("cni", "proxy", "disks", "logs", "metrics")
DAEMON_CPU_MILLI = 50
SIDECAR_CPU_MILLI = 100
PRIORITIES = {"low": 100, "standard": 1000, "high": 100_000, "critical": 1_000_000}


@dataclass(frozen=True)
class App:
    """A Deployment with its budget and its HorizontalPodAutoscaler."""

    name: str
    replicas: int
    cpu_milli: int
    pool: str = "general"
    namespace: str = "prod"
    priority: str = "standard"
    rules: Raw = field(default_factory=dict)

    def deployment(self) -> Raw:
        """Its manifest in Git, which leaves the number of replicas to the autoscaler."""
        spec = pod_spec(self.cpu_milli, priorityClassName=self.priority, **self.rules)
        spec |= {"nodeSelector": {"pool": self.pool}, "tolerations": taints(self.pool)}
        strategy = {"rollingUpdate": {"maxSurge": "25%", "maxUnavailable": 0}}
        return in_namespace(workload("Deployment", self.name, spec, strategy=strategy), self)


WEB = App("web", 45, 1000, rules=spread_over_zones("web"))
ORDERS = App("orders", 12, 500, rules=spread_over_zones("orders", "ScheduleAnyway"))
PAYMENTS = App("payments", 12, 1500, "payments")


def manifests() -> Iterator[Raw]:
    """A release whose pods are too large for the room that any node has left."""
    yield replace(ORDERS, cpu_milli=2000).deployment()


def cluster(*, nodes: int, karpenter: bool = True) -> Iterator[Raw]:
    """At least MIN_NODES nodes. Without `karpenter`, Cluster Autoscaler manages the pools."""
    names = [name for name, tenths in POOLS.items() for _ in range(nodes * tenths // 10)]
    numbers = {pool: [n for n, name in enumerate(names) if name == pool] for pool in POOLS}
    for name, value in PRIORITIES.items():
        yield stored(manifest("PriorityClass", name, {})) | {"value": value}
    if karpenter:
        yield from (node_pool(pool, len(numbers[pool])) for pool in POOLS)
    else:
        yield autoscaler_status(numbers)
    for number, pool in enumerate(names):
        yield from machine(number, pool, karpenter=karpenter)
    yield from daemon_sets(len(names))
    rooms = {pool: Room(numbers[pool]) for pool in POOLS}
    placed = [(app, rooms[app.pool].take(app)) for app in (WEB, ORDERS)]
    placed.append((PAYMENTS, rooms[PAYMENTS.pool].take(PAYMENTS) + [""] * 6))
    for pool, room in rooms.items():
        placed += room.fill(pool)
    waiting = [App("report", 1, 3000, "batch", priority="low")]
    waiting += (App(f"stuck-{n}", 2, 2000 + n, "payments", f"team-{n}") for n in range(nodes // 50))
    placed += ((app, [""] * app.replicas) for app in waiting)
    for name in sorted({app.namespace for app, _ in placed}):
        yield from namespace(name)
    for app, homes in placed:
        yield from deployed(app, homes)


class Room:
    """The free cpu of a pool's nodes. A pod goes to the emptiest node of the next zone."""

    def __init__(self, numbers: list[int]) -> None:
        free = 1000 * CPU - DAEMON_CPU_MILLI * len(DAEMONS)
        self._zones = [[(-free, n) for n in numbers if n % 3 == zone] for zone in range(3)]

    def take(self, app: App) -> list[str]:
        """The node of each of its pods, for as many rounds over the zones as there is room."""
        homes: list[str] = []
        needed = app.cpu_milli + SIDECAR_CPU_MILLI
        while len(homes) < app.replicas and all(-zone[0][0] >= needed for zone in self._zones):
            for zone in self._zones:
                lacking, number = zone[0]
                heapreplace(zone, (lacking + needed, number))
                homes.append(node_name(number))
        return homes

    def fill(self, pool: str) -> Iterator[tuple[App, list[str]]]:
        """Other teams' workloads, until one finds no room."""
        for number in count():
            name = f"{pool}-{number}"
            spreads = [spread_over_zones(name), spread_over_zones(name, "ScheduleAnyway"), {}]
            app = App(
                name,
                replicas=(3, 6, 12, 24, 9)[number % 5],
                cpu_milli=(200, 250, 500, 750)[number % 4],
                pool=pool,
                namespace=f"team-{number // 6}",
                priority="low" if pool == "batch" else "standard",
                rules=spreads[number % 3],
            )
            homes = self.take(app)
            if not homes:
                return
            if number % 10 == 0 and len(set(homes)) == len(homes):
                app = replace(app, rules=apart(name))
            yield app, homes


def taints(pool: str) -> list[Raw]:
    """The taints of a pool's nodes, which are also the tolerations of its pods."""
    return [] if pool == "general" else [{"key": "pool", "value": pool, "effect": "NoSchedule"}]


def node_pool(pool: str, nodes: int) -> Raw:
    values = {
        "karpenter.k8s.aws/instance-category": ["c", "m", "r"],
        "karpenter.k8s.aws/instance-cpu": ["4", "8", "16"],
        "karpenter.sh/capacity-type": ["on-demand", "spot"],
        "kubernetes.io/arch": ["amd64"],
    }
    spec = {
        "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"},
        "requirements": [{"key": key, "operator": "In", "values": v} for key, v in values.items()],
        "taints": taints(pool),
    }
    template = {"metadata": {"labels": {"pool": pool}}, "spec": spec}
    limits = {"cpu": str(CPU * nodes * (1 if pool in AT_LIMIT else 2))}
    item = manifest("NodePool", pool, {"template": template, "limits": limits})
    return stored(item, {"conditions": READY})


def autoscaler_status(numbers: dict[str, list[int]]) -> Raw:
    """Each pool has one node group for each zone."""
    sizes = {
        (pool, zone): sum(number % 3 == zone for number in numbers[pool])
        for pool in POOLS
        for zone in range(3)
    }
    groups = [
        {
            "name": f"eks-{pool}-z{zone}-0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f",
            "health": {
                "status": "Healthy",
                "cloudProviderTarget": size,
                "maxSize": size * (1 if pool in AT_LIMIT else 2),
            },
        }
        for (pool, zone), size in sizes.items()
    ]
    item = stored(manifest("ConfigMap", "cluster-autoscaler-status", {}, namespace="kube-system"))
    return item | {"data": {"status": json.dumps({"nodeGroups": groups})}}


def machine(number: int, pool: str, *, karpenter: bool) -> Iterator[Raw]:
    """A node, and its NodeClaim if it has one."""
    labels = {
        "pool": pool,
        "kubernetes.io/arch": "amd64",
        "kubernetes.io/os": "linux",
        "node.kubernetes.io/instance-type": "r6i.2xlarge",
    }
    if karpenter:
        labels |= {
            "karpenter.sh/nodepool": pool,
            "karpenter.sh/capacity-type": "on-demand",
            "karpenter.sh/initialized": "true",
            "karpenter.sh/registered": "true",
        }
    else:
        labels["eks.amazonaws.com/nodegroup"] = f"{pool}-z{number % 3}"
    item = node(number, str(CPU), labels)
    item["spec"] = {"providerID": f"aws:///z{number % 3}/i-{number:08}", "taints": taints(pool)}
    yield item
    if karpenter:
        claim = manifest("NodeClaim", f"{pool}-{number}", {}, labels=item["metadata"]["labels"])
        status = {"providerID": item["spec"]["providerID"], "nodeName": node_name(number)}
        yield stored(claim, status | item["status"])


def daemon_sets(nodes: int) -> Iterator[Raw]:
    spec = pod_spec(
        DAEMON_CPU_MILLI, tolerations=[{"operator": "Exists"}], priorityClassName="critical"
    )
    admitted = spec | {"priority": PRIORITIES["critical"]}
    for name in DAEMONS:
        item = workload("DaemonSet", name, spec)
        item["metadata"]["namespace"] = "kube-system"
        yield stored(item)
        for number in range(nodes):
            metadata: Raw = {"labels": {"app": name}, "namespace": "kube-system"}
            yield pod(
                f"{name}-{number}", admitted, node_name(number), ("DaemonSet", name), **metadata
            )


def namespace(name: str) -> Iterator[Raw]:
    yield stored(manifest("Namespace", name, {}, labels={"istio-injection": "enabled"}))
    yield stored(manifest("ResourceQuota", name, {"hard": {"requests.cpu": "500"}}, namespace=name))


def deployed(app: App, homes: list[str]) -> Iterator[Raw]:
    """What Argo CD applies, and what the controllers and the mesh make of it."""
    item = app.deployment()
    item["spec"]["replicas"] = len(homes)
    tracking = f"{app.name}:apps/Deployment:{app.namespace}/{app.name}"
    item["metadata"]["annotations"] = {"argocd.argoproj.io/tracking-id": tracking}
    yield stored(item)
    revision = f"{app.name}-1"
    replica_set = in_namespace(manifest("ReplicaSet", revision, item["spec"]), app)
    yield stored(replica_set, owner=("Deployment", app.name))
    yield stored(in_namespace(budget(app.name), app))
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": app.name}
    scaling = {"scaleTargetRef": target, "minReplicas": 1, "maxReplicas": 2 * len(homes)}
    scaler = in_namespace(manifest("HorizontalPodAutoscaler", app.name, scaling), app)
    yield stored(scaler, {"currentReplicas": len(homes), "desiredReplicas": len(homes)})
    requests = {"cpu": f"{SIDECAR_CPU_MILLI}m", "memory": "128Mi"}
    sidecar = {"name": "istio-proxy", "image": "proxyv2:1", "resources": {"requests": requests}}
    spec = item["spec"]["template"]["spec"] | {
        "initContainers": [sidecar | {"restartPolicy": "Always"}],
        "priority": PRIORITIES[app.priority],
    }
    metadata: Raw = {
        "namespace": app.namespace,
        "labels": {"app": app.name, "security.istio.io/tlsMode": "istio"},
        "annotations": {"sidecar.istio.io/status": '{"initContainers":["istio-proxy"]}'},
    }
    for number, home in enumerate(homes):
        yield pod(f"{revision}-{number}", spec, home, ("ReplicaSet", revision), **metadata)


def in_namespace(item: Raw, app: App) -> Raw:
    return item | {"metadata": item["metadata"] | {"namespace": app.namespace}}
