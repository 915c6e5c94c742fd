"""Random full clusters with resources and node rules, as plain values and as objects."""

import random
from typing import NamedTuple

from tests.replay.simulate.clusters import Raw, deployment, node, pod

RESOURCES = ("cpu", "memory", "example.com/gpu", "pods")
UNITS = ("m", "Mi", "", "")
ZONE, POOL = "topology.kubernetes.io/zone", "example.com/pool"


class Node(NamedTuple):
    name: str
    size: tuple[int, ...]
    pool: str
    zone: str
    tainted: bool


class Workload(NamedTuple):
    name: str
    requests: tuple[int, ...]
    pool: str
    zone: str
    tolerates: bool
    nodes: list[str]
    """The node of each pod; empty for one that waits."""
    movable: bool = True

    def allows(self, host: Node) -> bool:
        selected = self.pool in ("", host.pool) and self.zone in ("", host.zone)
        return selected and (self.tolerates or not host.tainted)


class Cluster(NamedTuple):
    nodes: list[Node]
    workloads: list[Workload]
    """The last is the one that is asked about."""

    def free(self, host: Node) -> list[int]:
        used = [w.requests for w in self.workloads for name in w.nodes if name == host.name]
        return [size - sum(each[n] for each in used) for n, size in enumerate(host.size)]

    def hosts(self, workload: Workload) -> list[Node]:
        """Return the nodes that have room for one more pod of the workload."""
        return [
            host
            for host in filter(workload.allows, self.nodes)
            if all(map(int.__le__, workload.requests, self.free(host), strict=False))
        ]


def _nodes(chance: random.Random) -> list[Node]:
    sizes = {
        "general": (8000, 32768, 0, chance.choice([8, 12, 110])),
        "small": (4000, 8192, 0, 110),
        "gpu": (16000, 65536, 4, 110),
    }
    counts = {"general": chance.randint(4, 16), "small": chance.randint(0, 6)}
    counts["gpu"] = chance.choice([0, 0, 3, 5])
    return [
        Node(f"{pool}-{number}", sizes[pool], pool, "abc"[number % 3], tainted=pool == "gpu")
        for pool, count in counts.items()
        for number in range(count)
    ]


def _workload(chance: random.Random, name: str, cores: list[float], *, gpus: int) -> Workload:
    cpu = int(chance.choice(cores) * 1000)
    requests = cpu, cpu * chance.choice([1, 2, 4, 6]), gpus, 1
    pool = "" if gpus else chance.choice(["", "", "", "general"])
    return Workload(name, requests, pool, chance.choice(["", "", "", "a", "b"]), bool(gpus), [])


def _filled(chance: random.Random) -> Cluster:
    """Return a cluster whose nodes are between 55 and 85 % full."""
    cluster = Cluster(_nodes(chance), [])
    total, fill = sum(host.size[0] for host in cluster.nodes), chance.uniform(0.55, 0.85)
    has_gpus = any(host.tainted for host in cluster.nodes)
    for number in range(200):
        if sum(w.requests[0] * len(w.nodes) for w in cluster.workloads) > fill * total:
            break
        drawn = chance.choice([0, 0, 0, 1, 2])
        gpus = drawn if has_gpus else 0
        new = _workload(chance, f"app{number}", [0.25, 0.5, 0.75, 1, 1.5, 2, 3], gpus=gpus)
        cluster.workloads.append(new := new._replace(movable=chance.random() < 0.85))
        for _ in range(chance.randint(2, 5)):
            new.nodes.extend(chance.choice(hosts).name for hosts in [cluster.hosts(new)] if hosts)
    return cluster._replace(workloads=[each for each in cluster.workloads if each.nodes])


def full_cluster(seed: str, kinds: int = 1) -> Cluster:
    """Return a cluster in which the pods of so many workloads wait, as they fit no node."""
    chance = random.Random(seed)
    while True:
        cluster = _filled(chance)
        drawn = chance.choice([0, 2, 4])
        gpus = drawn if kinds == 1 and any(host.tainted for host in cluster.nodes) else 0
        waiting = [
            _workload(chance, f"waits{number}", [2, 2.5, 3, 4, 5, 6], gpus=gpus)
            for number in range(kinds)
        ]
        if kinds > 1:  # all of them want the same new nodes
            waiting = [each._replace(pool="general", zone="") for each in waiting]
        elif not gpus:  # a little more than any node has free
            most = max(cluster.free(host)[0] for host in cluster.nodes if waiting[0].allows(host))
            cpu = most + chance.choice([250, 500, 1000, 2000])
            waiting = [waiting[0]._replace(requests=(cpu, cpu * chance.choice([1, 2, 3]), 0, 1))]
        empty = cluster._replace(workloads=[])
        if all(empty.hosts(each) and not cluster.hosts(each) for each in waiting):
            for each in waiting:
                each.nodes.extend([""] * chance.choice([1, 1, 2, 3] if kinds == 1 else [2, 3, 5]))
            return cluster._replace(workloads=[*cluster.workloads, *waiting])


def _amounts(amounts: tuple[int, ...]) -> dict[str, str]:
    return {name: f"{n}{unit}" for name, n, unit in zip(RESOURCES, amounts, UNITS, strict=False)}


def objects(cluster: Cluster) -> list[Raw]:
    """Return the cluster as an API server stores it. Pods that must stay have no controller."""
    items = []
    for host in cluster.nodes:
        items.append(made := node(host.name, labels={POOL: host.pool, ZONE: host.zone}))
        made["status"] = dict.fromkeys(("capacity", "allocatable"), _amounts(host.size))
        made["spec"] = {"taints": [{"key": "gpu", "effect": "NoSchedule"}] * host.tainted}
    for each in cluster.workloads:
        amounts = _amounts(each.requests[: 3 if each.requests[2] else 2])
        resources = {"requests": amounts, "limits": amounts}
        spec = {
            "containers": [{"name": "c", "image": "app:1", "resources": resources}],
            "nodeSelector": {k: v for k, v in ((POOL, each.pool), (ZONE, each.zone)) if v},
            "tolerations": [{"key": "gpu", "operator": "Exists"}] * each.tolerates,
        }
        if each.movable:
            items += deployment(each.name, "0", *each.nodes, **spec)
        else:
            items += (
                pod(f"{each.name}-{n}", "0", on=on, **spec) for n, on in enumerate(each.nodes)
            )
    return items
