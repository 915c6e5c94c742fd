"""Small clusters for `score` and `preempt`, each with a pod named wanted, and one for drains."""

from kschedx.model.api.meta import Object
from tests.builders import budget, node, pod
from tests.replay.simulate import clusters

THREE_NODES = ("n1", "n2", "n3")
SPREAD_OVER_THREE_NODES = (
    *map(clusters.node, THREE_NODES),
    *clusters.deployment("web", "1", *sorted(THREE_NODES * 2), **clusters.spread_over_nodes("web")),
    clusters.budget("web", "web", maxUnavailable=1),
)
"""The manifests of a Deployment with two pods on each node, and of its budget."""
OWNED = {
    "ownerReferences": [{"kind": "ReplicaSet", "name": "batch", "uid": "rs", "controller": True}]
}


def full(name: str, *, priority: int, started: str, **room: str) -> Object:
    """A pod of the batch application on node n-NUMBER, with a controller."""
    return pod(
        name,
        labels={"app": "batch"},
        requests=room,
        node=name.rpartition(".")[0],
        priority=priority,
        started=started,
        metadata=OWNED,
    )


CLUSTERS: dict[str, tuple[Object, ...]] = {
    "fits-several": (
        node("a", allocatable={"cpu": "8"}),
        node("b", allocatable={"cpu": "4"}),
        node("c", allocatable={"cpu": "4"}, taints=[{"key": "slow", "effect": "PreferNoSchedule"}]),
        pod("busy", requests={"cpu": "2", "memory": "1Gi"}, node="b"),
        pod("wanted", requests={"cpu": "1", "memory": "1Gi"}, priority=10),
    ),
    "fits-one": (
        node("a", allocatable={"cpu": "8"}),
        node("b", unschedulable=True),
        pod("wanted", requests={"cpu": "6"}),
    ),
    "equals": (node("a"), node("b"), pod("wanted", requests={"cpu": "1"})),
    "evicts": (
        node("a"),
        node("b"),
        node("c"),
        node("d", allocatable={"cpu": "1"}),
        node("e"),
        full("a.1", priority=5, started="2026-03-01T00:00:00Z", cpu="3"),
        full("a.2", priority=1, started="2026-03-01T00:00:01Z", cpu="500m"),
        full("b.1", priority=5, started="2026-03-01T00:00:02Z", cpu="2"),
        full("b.2", priority=5, started="2026-03-01T00:00:03Z", cpu="2"),
        full("c.1", priority=100, started="2026-03-01T00:00:04Z", cpu="4"),
        full("e.1", priority=100, started="2026-03-01T00:00:05Z", cpu="2"),
        full("e.2", priority=2, started="2026-03-01T00:00:06Z", cpu="2"),
        budget("batch", labels={"app": "batch"}, allowed=1),
        pod("wanted", requests={"cpu": "3"}, priority=50),
    ),
    "on-a-node": (
        node("a"),
        node("b"),
        full("a.1", priority=5, started="2026-03-01T00:00:00Z", cpu="3"),
        full("b.1", priority=5, started="2026-03-01T00:00:01Z", cpu="2"),
        pod("wanted", requests={"cpu": "2"}, node="b", priority=50),
    ),
    "never-preempts": (
        node("a"),
        full("a.1", priority=5, started="2026-03-01T00:00:00Z", cpu="3"),
        pod("wanted", requests={"cpu": "3"}, priority=50, spec={"preemptionPolicy": "Never"}),
    ),
    "gated": (
        node("a"),
        pod("wanted", spec={"schedulingGates": [{"name": "example.com/quota"}]}),
    ),
    "claim-missing": (
        node("a"),
        pod("wanted", spec={"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}]}),
    ),
    "helpless": (
        node("a", unschedulable=True),
        node("b", unschedulable=True),
        pod("wanted", priority=50),
    ),
    "no-nodes": (pod("wanted"),),
    "more-than-are-looked-at": (
        *(node(f"n-{number:03}") for number in range(130)),
        pod("wanted", requests={"cpu": "1"}),
    ),
}
