"""Laws that hold for every drain and every upgrade of nodes, whatever the cluster."""

from __future__ import annotations

from collections import Counter
from typing import Any

from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st

from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement, NodeReturn
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.workloads.budgets import budget_health
from kschedx.model.cluster.workloads.ownership import replicas_of
from kschedx.model.snapshot.snapshot import Snapshot
from tests.laws import share_of
from tests.replay.simulate.clusters import (
    Raw,
    budget,
    cluster,
    deployment,
    drained,
    node,
    stateful_set,
)

LAWS = settings(
    max_examples=share_of(25), deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
NODES = ("n1", "n2", "n3")
RULES = st.sampled_from(
    [
        {"maxUnavailable": 1},
        {"maxUnavailable": 0},
        {"maxUnavailable": "34%"},
        {"minAvailable": 1},
        {"minAvailable": "50%"},
    ]
)
WAYS = st.sampled_from(
    [
        None,
        NodeReplacement(),
        NodeReplacement(parallel_drain_count=2),
        NodeReplacement(surge=1, node_return=NodeReturn.NEW_NAME),
        NodeReplacement(surge=1, node_return=NodeReturn.SAME_NAME),
        NodeReplacement(
            cordon_first=True, surge=1, node_return=NodeReturn.NEW_NAME, replaces_by_force=True
        ),
    ]
)


@st.composite
def clusters(draw: Any) -> Snapshot:
    """Three nodes with up to three workloads, most of them with a budget."""
    parts: list[Raw | list[Raw]] = []
    used: Counter[str] = Counter()
    for name in ("web", "api", "db")[: draw(st.integers(1, 3))]:
        homes = draw(st.lists(st.sampled_from(NODES), min_size=1, max_size=4))
        cpu = draw(st.integers(1, 3))
        used.update({home: cpu * count for home, count in Counter(homes).items()})
        if name == "db":
            workload_spec = {"podManagementPolicy": "Parallel"}
            parts.append(stateful_set(name, str(cpu), *homes, workload_spec=workload_spec))
        else:
            parts.append(deployment(name, str(cpu), *homes))
        if draw(st.integers(0, 3)):
            parts.append(budget(name, name, **draw(RULES)))
    spare = draw(st.integers(0, 4))
    return cluster(*(node(name, str(used[name] + spare)) for name in NODES), *parts)


@LAWS
@given(clusters(), WAYS)
def test_no_eviction_breaks_a_budget(snapshot: Snapshot, how: NodeReplacement | None) -> None:
    played = drained(snapshot, *NODES[:2], replacement=how, timeout_seconds=600)
    world = played.world
    ready = {live.uid: live.pod for live in world.initial.store.pods.values() if live.ready}
    evictions = []
    for event in world.events:
        if event.code == "ready":
            ready[event.pod.uid] = event.pod.pod
        if event.code != "deleted" or ready.pop(event.pod.uid, None) is None:
            continue
        for key in world.initial.budgets.covering(event.pod.pod):
            covered = sum(key in world.initial.budgets.covering(pod) for pod in ready.values())
            spec = snapshot.all(PodDisruptionBudget)[key].spec
            size = len(world.initial.pod_keys_of_budget(key))
            evictions.append((event, covered, budget_health(spec, covered, size).desired_healthy))
    assume(evictions)

    for event, covered, desired in evictions:
        assert covered >= desired, (event.at_seconds, event.pod.key)


@LAWS
@given(clusters(), WAYS, st.booleans())
def test_no_pod_is_lost(snapshot: Snapshot, how: NodeReplacement | None, deletes: bool) -> None:
    world = drained(
        snapshot, *NODES, replacement=how, timeout_seconds=600, disable_eviction=deletes
    ).world

    for owner, item in world.store.workloads.items():
        active = sum(live.active for live in world.store.pods_of_workload(owner))
        assert active == replicas_of(item), owner
    on_nodes = Counter(pod.key for view in world.cluster.nodes.values() for pod in view.pods)
    assert on_nodes == Counter(live.key for live in world.store.pods.values() if live.node)


@LAWS
@given(
    st.lists(st.sampled_from(NODES), min_size=2, max_size=6),
    st.lists(st.sampled_from(NODES), min_size=2, max_size=6),
    WAYS,
)
def test_drain_completes_with_a_spare_node_and_budgets_that_allow_one_eviction(
    web: list[str], db: list[str], how: NodeReplacement | None
) -> None:
    """All pods are of one size, so that free room is never in pieces that are too small."""
    most = str(max(Counter([*web, *db]).values()))
    two_nodes_go = how is not None and how.parallel_drain_count > 1
    snapshot = cluster(
        *(node(name, most) for name in (*NODES, "spare", *(["more"] if two_nodes_go else []))),
        deployment("web", "1", *web),
        stateful_set("db", "1", *db),
        budget("web", "web", maxUnavailable=1),
        budget("db", "db", minAvailable=len(db) - 1),
    )
    nodes = NODES if how is not None else NODES[:1]
    played = drained(snapshot, *nodes, replacement=how)

    assert played.succeeds
    assert all(node.is_drained for node in played.node_drains)
    assert all(live.ready for live in played.world.store.pods.values())
