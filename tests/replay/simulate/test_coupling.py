"""Law: remembered decisions change nothing if pods repel each other or spread over zones."""

from __future__ import annotations

from functools import cache
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, assume, given, settings
from hypothesis import strategies as st

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.release import Release
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.scheduler import Decisions
from kschedx.replay.schedulers.kube.configuration import API_VERSION, KIND, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.world import SchedulingPolicy
from tests.builders import control_plane
from tests.laws import conditional_law, share_of
from tests.replay.simulate.clusters import (
    POLICIES,
    TIMING,
    Raw,
    choice,
    cluster,
    deployment,
    node,
    options,
    pod,
    scheduler,
    stateful_set,
    workload,
)

LAW = settings(
    max_examples=share_of(60), deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
APPS = ["web", "a"]
TOPOLOGIES = ["kubernetes.io/hostname", "zone"]


def apart(app: str, topology: str, namespaces: Raw) -> Raw:
    term = {
        "topologyKey": topology,
        "labelSelector": {"matchLabels": {"app": app}},
        **namespaces,
    }
    return {
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    }


def spread(app: str, topology: str, _: Raw) -> Raw:
    constraint = {
        "maxSkew": 1,
        "topologyKey": topology,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": app}},
    }
    return {"topologySpreadConstraints": [constraint]}


def nothing(*_: Any) -> Raw:
    return {}


@cache
def shapes(*makers: Any) -> st.SearchStrategy[Raw]:
    return st.builds(
        lambda make, *about: make(*about),
        st.sampled_from(makers),
        st.sampled_from(APPS),
        st.sampled_from(TOPOLOGIES),
        st.sampled_from([{}, {}, {}, {"namespaces": ["other"]}, {"namespaceSelector": {}}]),
    )


CPUS = st.sampled_from(["1", "2"])


@st.composite
def entangled(draw: Any) -> Snapshot:
    """Two zones; pods of few shapes and sizes, so that equal ones differ in their labels alone."""
    names = [f"n{number}" for number in range(draw(st.integers(2, 4)))]
    nodes = [
        node(name, draw(st.sampled_from(["2", "3", "4"])), labels={"zone": f"z{number % 2}"})
        for number, name in enumerate(names)
    ]
    make = draw(st.sampled_from([stateful_set, deployment]))
    homes = [draw(st.sampled_from(names)) for _ in range(draw(st.integers(1, 3)))]
    web = make("web", "1", *homes, **draw(shapes(nothing, apart, spread)))
    beside = [
        pod(
            f"beside-{number}",
            draw(CPUS),
            on=draw(st.sampled_from(names)),
            labels={"app": draw(st.sampled_from(APPS))},
            **draw(shapes(apart, apart, spread)),
        )
        for number in range(draw(st.integers(0, 3)))
    ]
    waiting = [
        pod(
            f"waiting-{number}",
            draw(CPUS),
            labels={"app": draw(st.sampled_from(APPS))},
            priority=draw(st.sampled_from([0, 0, 20])),
            **draw(shapes(nothing, nothing, nothing, apart, spread)),
        )
        for number in range(draw(st.integers(1, 5)))
    ]
    return cluster(*nodes, web, *beside, *waiting)


def forgetful(scheduler: KubeScheduler) -> ControlPlane:
    """Asks the scheduler about the whole cluster every time."""
    control_plane = ControlPlane(scheduler, Release())
    control_plane.decisions = Decisions(scheduler)
    return control_plane


def run(snapshot: Snapshot, control_plane: ControlPlane, policy: SchedulingPolicy) -> list[str]:
    """All events, and where the pods are in the end."""
    steps = [with_restart(workload(snapshot, "web"))]
    rollout = Rollout(control_plane, snapshot, steps, TIMING, policy).simulate()
    happens = [f"{m.at_seconds}s {m.code} {m.pod.key} {m.facts}" for m in rollout.events]
    return [
        *happens,
        *(f"{key} {live.node}" for key, live in sorted(rollout.world.store.pods.items())),
    ]


@LAW
@given(entangled(), st.sampled_from(POLICIES))
def test_decision_cache_does_not_change_a_run(snapshot: Snapshot, policy: SchedulingPolicy) -> None:
    remembered = run(snapshot, control_plane(scheduler()), policy)
    forgotten = run(snapshot, forgetful(scheduler()), policy)

    assert remembered == forgotten


@LAW
@given(entangled(), entangled())
def test_decision_cache_can_be_shared_between_runs(one: Snapshot, other: Snapshot) -> None:
    remembering = control_plane(scheduler())

    for snapshot in (one, other, one):
        forgotten = run(snapshot, forgetful(scheduler()), SchedulingPolicy())
        assert run(snapshot, remembering, SchedulingPolicy()) == forgotten


def test_pod_loses_its_nomination_if_it_finds_no_victim() -> None:
    """Remembered decisions kept it nominated, so that others could not use the room."""
    host = "kubernetes.io/hostname"
    snapshot = cluster(
        *(node(f"n{number}", "2", labels={"zone": f"z{number}"}) for number in range(2)),
        stateful_set("web", "1", "n0", "n1", "n1"),
        *(
            pod(f"beside-{n}", "1", on="n0", labels={"app": "web"}, **apart("web", host, {}))
            for n in range(2)
        ),
        pod("waiting-0", "1", labels={"app": "a"}, priority=20, **spread("a", host, {})),
        pod("waiting-1", "1", labels={"app": "a"}, priority=20, **apart("web", host, {})),
        pod("waiting-2", "1", labels={"app": "web"}, priority=20, **apart("a", host, {})),
    )

    remembered = run(snapshot, control_plane(scheduler()), SchedulingPolicy())
    assert remembered == run(snapshot, forgetful(scheduler()), SchedulingPolicy())


def test_decision_cache_respects_default_spread_constraints() -> None:
    """The profile's constraints reject pods that have none of their own."""
    constraint = {
        "maxSkew": 1,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "DoNotSchedule",
    }
    args = {"defaultingType": "List", "defaultConstraints": [constraint]}
    profile = {"pluginConfig": [{"name": "PodTopologySpread", "args": args}]}
    by_default = KubeScheduler(
        Release(35),
        parse_configuration({"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]}),
    )
    snapshot = cluster(
        *(node(f"n{number}", "8") for number in range(3)),
        stateful_set("web", "1", "n0", "n1", "n2"),
        stateful_set("waiting", "1", *[""] * 6),
        pod("beside", "1", on="n0"),
    )

    remembered = run(snapshot, control_plane(by_default), SchedulingPolicy())
    assert remembered == run(snapshot, forgetful(by_default), SchedulingPolicy())


@st.composite
def on_small_nodes(draw: Any, make: Any) -> Snapshot:
    """Return a cluster whose pending pods are too large for the nodes of `web`.

    They can hinder its rollout only from other nodes, so the proof often applies.
    """
    homes = [f"small{number}" for number in range(draw(st.integers(1, 2)))]
    others = [f"large{number}" for number in range(draw(st.integers(1, 2)))]
    nodes = [
        node(name, "1" if name in homes else "2", labels={"zone": f"z{number % 2}"})
        for names in (homes, others)
        for number, name in enumerate(names)
    ]
    web = make("web", "1", *homes, **draw(shapes(nothing, nothing, nothing, apart, spread)))
    beside = [pod(f"beside-{name}", draw(CPUS), on=name) for name in others if draw(st.booleans())]
    waiting = [
        pod(
            f"waiting-{number}",
            "2",
            labels={"app": draw(st.sampled_from(APPS))},
            priority=draw(st.sampled_from([0, 0, 0, 20])),
            **draw(shapes(apart, apart, spread)),
        )
        for number in range(draw(st.integers(1, 2)))
    ]
    return cluster(*nodes, web, *beside, *waiting)


@pytest.mark.parametrize("make", [stateful_set, deployment])
@settings(conditional_law(examples=100), phases=[Phase.generate], report_multiple_bugs=False)
@given(data=st.data())
def test_proved_rollout_completes_beside_pending_pods_with_affinity(
    make: Any, data: st.DataObject
) -> None:
    snapshot = data.draw(on_small_nodes(make))
    web = workload(snapshot, "web")
    assume(CapacityProof(control_plane(scheduler()), snapshot).proves_completion(web))

    report = simulate_upgrade(snapshot, [with_restart(web)], choice(), options())

    assert report.outcome is ChangeOutcome.COMPLETES
