"""Laws that hold for every rollout, whatever the cluster."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.json import render_json
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import SchedulingPolicy
from tests.laws import share_of
from tests.replay.simulate.clusters import (
    POLICIES,
    choice,
    cluster,
    daemon_set,
    deployment,
    node,
    options,
    rolled,
    stateful_set,
    workload,
)
from tests.replay.simulate.random_clusters import CPUS, _milli, clusters

LAWS = settings(
    max_examples=share_of(25), deadline=None, suppress_health_check=[HealthCheck.too_slow]
)


def _overcommitted(rollout: SimulatedRollout) -> list[str]:
    return [
        name
        for name, view in rollout.world.cluster.nodes.items()
        if view.requested.get("cpu", 0) > view.allocatable["cpu"]
    ]


@LAWS
@given(clusters(), st.sampled_from(POLICIES))
def test_no_node_is_ever_overcommitted(snapshot: Snapshot, policy: SchedulingPolicy) -> None:
    assert _overcommitted(rolled(snapshot, policy=policy)) == []


@LAWS
@given(clusters(), st.sampled_from(POLICIES))
def test_every_run_settles(snapshot: Snapshot, policy: SchedulingPolicy) -> None:
    assert rolled(snapshot, policy=policy).world.settled


@LAWS
@given(clusters())
def test_no_pod_is_lost_or_duplicated(snapshot: Snapshot) -> None:
    rollout = rolled(snapshot)
    pods = rollout.world.store.pods.values()
    bare = {live.key for live in pods if live.owner is None}
    evicted = {m.pod.key for m in rollout.events if m.code == "deleted"}
    made = Counter(e.pod.uid for e in rollout.events if e.code == "created")
    on_nodes = Counter(
        view.key for node in rollout.world.cluster.nodes.values() for view in node.pods
    )

    assert {f"default/{n.name}" for n in _bare(snapshot)} - evicted == bare
    assert max(made.values(), default=1) == 1
    assert max(on_nodes.values(), default=1) == 1
    assert {live.key for live in pods if live.node} == set(on_nodes)
    assert {live.key for live in pods if not live.node} == {
        key for key in rollout.world.cluster.waiting if not key.endswith("(reserved)")
    }


def _bare(snapshot: Snapshot) -> list[Any]:
    from kschedx.model.api.pod import Pod

    return [p for p in snapshot.all(Pod).values() if p.metadata.controller is None]


@LAWS
@given(clusters())
def test_the_same_input_gives_the_same_bytes(snapshot: Snapshot) -> None:
    steps = [with_restart(workload(snapshot, "web"))]
    texts = {render_json(simulate_upgrade(snapshot, steps, choice(), options())) for _ in range(2)}

    assert len(texts) == 1


@pytest.mark.parametrize("kind", ["sts", "dep", "ds"])
@settings(max_examples=share_of(12), deadline=None)
@given(st.integers(1, 5), st.integers(1, 4), CPUS)
def test_rollout_completes_alone_with_capacity_for_one_more_pod(
    kind: str, size: int, count: int, cpu: str
) -> None:
    names = [f"n{i}" for i in range(count)]
    homes = [names[i % count] for i in range(size)]
    used = Counter(homes)
    if kind == "sts":
        web = stateful_set("web", cpu, *homes)
    elif kind == "dep":
        web = deployment("web", cpu, *homes)
    else:
        used = Counter(names)
        web = daemon_set("web", cpu, *names)
    nodes = [node(name, f"{(used[name] + 1) * _milli(cpu)}m") for name in names]

    assert rolled(cluster(*nodes, web)).complete
