"""The sizes that a Deployment's ReplicaSets get in one pass of its controller.

The cases of a change of size, and their results, are those of TestScale in upstream's
pkg/controller/deployment/sync_test.go, with a few more that its source calls for.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

import pytest

from kschedx.base.record import replace
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World
from tests.builders import control_plane
from tests.replay.simulate.clusters import Raw, cluster, node, pod, scheduler, spec


@dataclass(frozen=True)
class Case:
    """A size is the Deployment's replicas, or these and its maxSurge."""

    before: int | tuple[int, int]
    now: int | tuple[int, int]
    sets: dict[str, int]
    """The oldest first: v3 has the Deployment's template."""
    expected: dict[str, int]
    available: dict[str, int] = field(default_factory=dict)
    """Pods that exist and are Ready."""
    annotated: bool = True
    strategy: str = "RollingUpdate"
    max_unavailable: int = 1


CASES = {
    "only one ReplicaSet grows": Case(10, 12, {"v3": 10}, {"v3": 12}),
    "only one ReplicaSet shrinks": Case(10, 5, {"v3": 10}, {"v3": 5}),
    "only an old ReplicaSet has pods": Case(3, 5, {"v1": 3, "v3": 0}, {"v1": 5, "v3": 0}),
    "none has pods, the new one gets them": Case(
        6, 6, {"v1": 0, "v2": 0, "v3": 0}, {"v1": 0, "v2": 0, "v3": 6}
    ),
    "none has pods and none is new, the newest gets them": Case(
        6, 6, {"v0": 0, "v1": 0, "v2": 0}, {"v0": 0, "v1": 0, "v2": 6}
    ),
    "5 to 10": Case(5, 10, {"v1": 3, "v3": 2}, {"v1": 6, "v3": 4}),
    "5 to 3": Case(5, 3, {"v1": 3, "v3": 2}, {"v1": 2, "v3": 1}),
    "9 to 4": Case(9, 4, {"v1": 1, "v3": 8}, {"v1": 0, "v3": 4}),
    "the largest gets its part first": Case(4, 6, {"v1": 1, "v3": 3}, {"v1": 1, "v3": 5}),
    "what rounding leaves goes to the largest": Case(
        7, 9, {"v1": 1, "v2": 1, "v3": 5}, {"v1": 1, "v2": 1, "v3": 7}
    ),
    "to one": Case(3, 1, {"v1": 1, "v3": 2}, {"v1": 0, "v3": 1}),
    "7 to 10": Case(7, 10, {"v1": 2, "v2": 3, "v3": 2}, {"v1": 3, "v2": 4, "v3": 3}),
    "13 to 8": Case(13, 8, {"v1": 3, "v2": 8, "v3": 2}, {"v1": 2, "v2": 5, "v3": 1}),
    "of equal ones the newest grows": Case(
        3, 4, {"v1": 1, "v2": 1, "v3": 1}, {"v1": 1, "v2": 1, "v3": 2}
    ),
    "of equal ones the oldest shrinks": Case(
        3, 2, {"v1": 1, "v2": 1, "v3": 1}, {"v1": 0, "v2": 1, "v3": 1}
    ),
    "none is new": Case(4, 5, {"v1": 2, "v2": 2}, {"v1": 2, "v2": 3}),
    "to zero": Case(6, 0, {"v1": 1, "v2": 2, "v3": 3}, {"v1": 0, "v2": 0, "v3": 0}),
    "with a surge": Case((10, 2), (20, 2), {"v1": 6, "v3": 6}, {"v1": 11, "v3": 11}),
    "surge and size change": Case((10, 3), (50, 6), {"v1": 8, "v3": 5}, {"v1": 34, "v3": 22}),
    "size and template change": Case(10, 14, {"v1": 3, "v2": 7}, {"v1": 4, "v2": 10}),
    "all new pods exist, but are not available": Case(
        (2, 1), (2, 1), {"v1": 1, "v3": 2}, {"v1": 1, "v3": 2}
    ),
    "all new pods are available": Case(
        (2, 1), (2, 1), {"v1": 1, "v3": 2}, {"v1": 0, "v3": 2}, available={"v3": 2}
    ),
    "all new pods are available, for an earlier size": Case(
        (3, 0), (2, 1), {"v1": 1, "v3": 2}, {"v1": 1, "v3": 2}, available={"v3": 2}
    ),
    "Recreate leaves the sizes alone": Case(
        5, 10, {"v1": 3, "v3": 2}, {"v1": 3, "v3": 2}, strategy="Recreate"
    ),
    "Recreate with pods in one ReplicaSet": Case(
        3, 5, {"v1": 3, "v3": 0}, {"v1": 5, "v3": 0}, strategy="Recreate"
    ),
    # Without the annotation, the pods that exist are the size before: 4 * 12 / 8.
    "annotations are missing": Case(
        8, 12, {"v1": 4, "v3": 4}, {"v1": 6, "v3": 6}, {"v1": 4, "v3": 4}, annotated=False
    ),
    "to zero without annotations": Case(
        3, 0, {"v1": 1, "v3": 2}, {"v1": 0, "v3": 0}, annotated=False
    ),
    "annotations are missing and there are no pods": Case(
        8, 12, {"v1": 4, "v3": 4}, {"v1": 4, "v3": 8}, annotated=False
    ),
}


def _object(kind: str, name: str, workload_spec: Raw, **metadata: Any) -> Raw:
    metadata = {"name": name, "namespace": "default", "uid": name, **metadata}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": workload_spec}


def _template(version: str) -> Raw:
    return {"metadata": {"labels": {"version": version}}, "spec": spec("1")}


def world_of(case: Case, *, paused: bool) -> tuple[World, Deployment]:
    before, surge_before = case.before if isinstance(case.before, tuple) else (case.before, 0)
    now, surge = case.now if isinstance(case.now, tuple) else (case.now, 0)
    rolling = {"maxSurge": surge, "maxUnavailable": case.max_unavailable}
    strategy = {"type": case.strategy, "rollingUpdate": rolling}
    workload_spec = {
        "replicas": now,
        "paused": paused,
        "strategy": strategy,
        "template": _template("v3"),
    }
    parts = [node("n1"), _object("Deployment", "web", workload_spec)]
    owner = {"kind": "Deployment", "name": "web", "uid": "web", "controller": True}
    sizes = {
        "deployment.kubernetes.io/desired-replicas": str(before),
        "deployment.kubernetes.io/max-replicas": str(before + surge_before),
    }
    for age, (version, size) in enumerate(case.sets.items()):
        parts.append(
            _object(
                "ReplicaSet",
                version,
                {"replicas": size, "template": _template(version)},
                ownerReferences=[owner],
                annotations=sizes if case.annotated else {},
                creationTimestamp=f"2026-01-0{age + 1}T00:00:00Z",
            )
        )
        parts += [
            pod(f"{version}-{index}", "1", on="n1", owner=("ReplicaSet", version))
            for index in range(case.available.get(version, 0))
        ]
    held = cluster(*parts)
    return World(control_plane(scheduler()), held, Timing()), held.all(Deployment)["default/web"]


def sizes_of(world: World) -> dict[str, int | None]:
    sets = [item for item in world.store.workloads.values() if isinstance(item, ReplicaSet)]
    return {item.name: item.spec.replicas for item in sets}


@pytest.mark.parametrize("name", CASES)
def test_paused_deployment_scales_its_replica_sets_proportionally(name: str) -> None:
    world, item = world_of(CASES[name], paused=True)

    controller_of(world, Owner.of(item)).sync()

    assert sizes_of(world) == CASES[name].expected


def test_resized_deployment_scales_proportionally_before_the_rollout_continues() -> None:
    world, item = world_of(CASES["7 to 10"], paused=False)

    controller_of(world, Owner.of(item)).sync()

    assert sizes_of(world) == CASES["7 to 10"].expected
    for version in CASES["7 to 10"].sets:
        notes = world.store.workloads[Owner("ReplicaSet", "default", version)].metadata.annotations
        assert notes == {
            "deployment.kubernetes.io/desired-replicas": "10",
            "deployment.kubernetes.io/max-replicas": "10",
        }


def test_empty_replica_set_does_not_trigger_a_scaling_event() -> None:
    """Its annotation is older than the last change: the rollout goes on."""
    case = Case(3, (3, 1), {"v1": 0, "v2": 3, "v3": 0}, {"v1": 0, "v2": 3, "v3": 1})
    world, item = world_of(case, paused=False)
    empty = world.store.workloads[Owner("ReplicaSet", "default", "v1")]
    notes = {"deployment.kubernetes.io/desired-replicas": "9"}
    world.set_workload(replace(empty, metadata=replace(empty.metadata, annotations=notes)))

    controller_of(world, Owner.of(item)).sync()

    assert sizes_of(world) == case.expected


TEN = (10, 2)
"""10 replicas and a surge of 2: with 12 pods the new ReplicaSet grows no more."""
ROLLING = {
    # 8 pods must be available: 10 are, so 2 may go.
    "available pods beyond the minimum go": Case(
        TEN, TEN, {"v1": 10, "v3": 2}, {"v1": 8, "v3": 2}, {"v1": 10}, max_unavailable=2
    ),
    "new pods that are available replace more old ones": Case(
        TEN, TEN, {"v1": 10, "v3": 2}, {"v1": 6, "v3": 2}, {"v1": 10, "v3": 2}, max_unavailable=2
    ),
    # 12 pods, less 8 that must be available, less 2 new ones that are not: 2 may go.
    "old pods that are not available go first": Case(
        TEN, TEN, {"v1": 10, "v3": 2}, {"v1": 8, "v3": 2}, {"v1": 6}, max_unavailable=2
    ),
    "those of the oldest ReplicaSet go first": Case(
        TEN,
        TEN,
        {"v1": 5, "v2": 5, "v3": 2},
        {"v1": 3, "v2": 5, "v3": 2},
        {"v2": 4},
        max_unavailable=2,
    ),
    "the next ReplicaSet follows": Case(
        TEN,
        TEN,
        {"v1": 1, "v2": 9, "v3": 2},
        {"v1": 0, "v2": 8, "v3": 2},
        {"v2": 6},
        max_unavailable=2,
    ),
    "available pods of the oldest ReplicaSet go first": Case(
        TEN,
        TEN,
        {"v1": 1, "v2": 9, "v3": 2},
        {"v1": 0, "v2": 8, "v3": 2},
        {"v1": 1, "v2": 9},
        max_unavailable=2,
    ),
    "one new pod is available": Case(
        TEN, TEN, {"v1": 10, "v3": 2}, {"v1": 9, "v3": 2}, {"v1": 9, "v3": 1}, max_unavailable=0
    ),
    "nothing goes while the new pods are not available": Case(
        TEN, TEN, {"v1": 10, "v3": 2}, {"v1": 10, "v3": 2}, {"v1": 5}, max_unavailable=0
    ),
    "the new ReplicaSet grows first": Case(
        TEN, TEN, {"v1": 10, "v3": 1}, {"v1": 10, "v3": 2}, {"v1": 10, "v3": 1}, max_unavailable=2
    ),
    "the new ReplicaSet is too large": Case(
        TEN, TEN, {"v1": 1, "v3": 11}, {"v1": 1, "v3": 10}, {"v1": 1, "v3": 11}, max_unavailable=2
    ),
}


@pytest.mark.parametrize("name", ROLLING)
def test_rolling_update_step_gives_the_expected_sizes(name: str) -> None:
    world, item = world_of(ROLLING[name], paused=False)

    controller_of(world, Owner.of(item)).sync()

    assert sizes_of(world) == ROLLING[name].expected
