"""A small cluster with one large workload, whose rollout keeps the controllers busy."""

from __future__ import annotations

from collections.abc import Iterator

from benchmarks.clusters.objects import Raw, node, node_name, pod_spec, running

_PODS_PER_NODE = 25


def cluster(*, kind: str = "Deployment", replicas: int = 1000) -> Iterator[Raw]:
    """The nodes lack the room for all surge pods, so some wait until old pods have stopped."""
    nodes = replicas // _PODS_PER_NODE
    for number in range(nodes):
        yield node(number, cpu="8")
    homes = [node_name(number % nodes) for number in range(replicas)]
    yield from running(kind, "web", pod_spec(200), homes)
