"""What grows with the nodes: a DaemonSet, a volume on each node, and many workloads with rules."""

from __future__ import annotations

from collections.abc import Iterator

from benchmarks.clusters.objects import (
    Raw,
    apart,
    budget,
    manifest,
    node,
    node_name,
    pod,
    pod_spec,
    running,
    stored,
    workload,
)

DRIVER = "disk.csi.example.com"
REPLICAS = 20


def cluster(*, nodes: int = 2000, full: bool = False) -> Iterator[Raw]:
    """`full`: every tenth node lacks 20m cpu for its daemon pod, and a large pod evicts others."""
    for number in range(nodes * 8 // REPLICAS):
        app = f"app-{number}"
        homes = [node_name((number * REPLICAS + n) % nodes) for n in range(REPLICAS)]
        yield from running("Deployment", app, pod_spec(1000, **apart(app)), homes)
        yield stored(budget(app), {"disruptionsAllowed": 1})
    yield stored(workload("DaemonSet", "agent", pod_spec(100)))
    for number in range(nodes):
        waits = full and number % 10 == 0
        yield node(number, "9080m" if waits else "12")
        yield daemon_pod(number, waits=waits)
        yield from pod_with_volume(node_name(number))
    if full:
        yield pod("urgent", pod_spec(6000, priority=1000))


def evicting(*, nodes: int = 300) -> Iterator[Raw]:
    """The nodes are full, and half lack their daemon pod. With a priority, these evict other pods.

    Each evicted pod has anti-affinity, and its replacement evicts a batch pod on another node.
    """
    for name, value in (("high", 1000), ("batch", -10)):
        kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        yield stored({**kind, "metadata": {"name": name}, "value": value})
    yield stored(workload("DaemonSet", "agent", pod_spec(100)))
    for number in range(nodes):
        waits = number % 2 == 0
        yield node(number, "4" if waits else "4100m")
        yield daemon_pod(number, waits=waits)
    yield node(nodes, "1100m")  # room for the first evicted pod, so the rollout must be simulated
    homes = list(map(node_name, range(nodes)))
    for app in ("api", "shop", "search", "web"):
        yield from running("Deployment", app, pod_spec(1000, **apart(app)), homes[::2])
        yield stored(budget(app), {"disruptionsAllowed": 1})
    batch = pod_spec(1000, priority=-10, priorityClassName="batch")
    yield from running("Deployment", "batch", batch, homes[1::2] * 4)


def daemon_pod(number: int, *, waits: bool) -> Raw:
    home = node_name(number)
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [home]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    spec = pod_spec(100, affinity={"nodeAffinity": required})
    owner = "DaemonSet", "agent"
    return pod(f"agent-{number}", spec, "" if waits else home, owner, labels={"app": "agent"})


def pod_with_volume(home: str) -> Iterator[Raw]:
    name = f"data-{home}"
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": name}}
    yield pod(name, pod_spec(1000, volumes=[volume]), home)
    bound = {"pv.kubernetes.io/bind-completed": "yes"}
    claim = manifest("PersistentVolumeClaim", name, {"volumeName": name}, annotations=bound)
    yield stored(claim, {"phase": "Bound"})
    yield stored(
        manifest("PersistentVolume", name, {"csi": {"driver": DRIVER, "volumeHandle": name}})
    )
    attachment = {"attacher": DRIVER, "nodeName": home, "source": {"persistentVolumeName": name}}
    yield stored(manifest("VolumeAttachment", name, attachment))
    yield stored(
        manifest("CSINode", home, {"drivers": [{"name": DRIVER, "allocatable": {"count": 25}}]})
    )
