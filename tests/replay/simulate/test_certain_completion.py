"""A rollout whose end is called certain does end so, if it is simulated to the last pod."""

from typing import Any

import pytest
from hypothesis import event, given
from hypothesis import strategies as st

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.description import displaced_pods
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.experiment import CertainCompletion
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from tests.builders import control_plane
from tests.replay.simulate.clusters import (
    TIMING,
    Raw,
    cluster,
    daemon_set,
    deployment,
    node,
    pod,
    scheduler,
    spec,
    workload,
)

LIMITS = (
    {"maxUnavailable": 1},
    {"maxUnavailable": 3},
    {"maxSurge": 1, "maxUnavailable": 0},
    {"maxSurge": 2, "maxUnavailable": 0},
)
NAMES = [f"n{number}" for number in range(12)]


def both_ways(
    objects: list[Raw], cpu: str, **more: Any
) -> tuple[bool, SimulatedRollout, SimulatedRollout]:
    """Whether the end was certain, the rollout up to then, and the whole rollout."""
    snapshot = cluster(objects)
    wanted = daemon_set("agent", cpu)
    wanted[0]["spec"]["template"]["spec"] = spec(cpu, **more)
    wanted[0]["spec"]["template"]["metadata"]["labels"]["new"] = "yes"
    item = workload(snapshot, "agent").with_template(workload(cluster(wanted), "agent").template)
    rollout = Rollout(control_plane(scheduler()), snapshot, [item], TIMING)
    end = CertainCompletion(Owner.of(item))
    short = replace(rollout, until=end.check).simulate()
    return end.reached, short, rollout.simulate()


def others(rollout: SimulatedRollout) -> dict[str, str]:
    pods = rollout.world.store.pods.values()
    return {live.key: live.node for live in pods if live.owner != rollout.owner}


@st.composite
def clusters(draw: st.DrawFn) -> list[Raw]:
    names = NAMES[: draw(st.integers(2, 7))]
    nodes = [node(name, draw(st.sampled_from(["2", "3", "4", "4", "4"]))) for name in names]
    workload_spec = {
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": draw(st.sampled_from(LIMITS))},
        "minReadySeconds": draw(st.sampled_from([0, 7])),
    }
    agents = daemon_set(
        "agent", "1", *names[draw(st.integers(0, 1)) :], workload_spec=workload_spec
    )
    oddity = draw(st.sampled_from(["", "", "", "NoSchedule", "NoExecute", "down", "finalizer"]))
    if oddity.startswith("No"):
        nodes[-1]["spec"] = {"taints": [{"key": "own", "effect": oddity}]}
    elif oddity == "down":
        nodes[-1]["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    elif oddity == "finalizer":
        agents[-1]["metadata"]["finalizers"] = ["example.com/keep"]
    web = deployment("web", "1", *draw(st.lists(st.sampled_from(names), unique=True)))
    wishes = st.tuples(st.sampled_from(["1", "2", "3", "4", "9"]), st.sampled_from([0, 10]))
    waiting = [
        pod(f"waiting-{number}", cpu, priority=priority)
        for number, (cpu, priority) in enumerate(draw(st.lists(wishes, max_size=2)))
    ]
    return [*nodes, *agents, *web, *waiting]


@given(
    clusters(),
    st.sampled_from(["500m", "1", "2", "3"]),
    st.sampled_from(["", "system-node-critical"]),
)
def test_nothing_but_the_rollout_happens_after_its_end_is_certain(
    objects: list[Raw], cpu: str, priority_class: str
) -> None:
    certain, short, whole = both_ways(objects, cpu, priorityClassName=priority_class)

    event(f"cut short: {len(short.events) < len(whole.events)}")
    assert others(short) == others(whole)
    assert displaced_pods(short) == displaced_pods(whole)
    assert (certain or short.complete) == whole.complete


@pytest.mark.parametrize("limits", LIMITS)
def test_daemonset_is_not_simulated_on_every_node(limits: Raw) -> None:
    workload_spec = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": limits}}
    objects = [*map(node, NAMES), *daemon_set("agent", "1", *NAMES, workload_spec=workload_spec)]

    certain, short, whole = both_ways(objects, "2")

    assert certain
    assert whole.complete
    assert len(short.old_pods) > len(NAMES) / 2


@pytest.mark.parametrize(
    "obstacle",
    [
        [node("z", "1")],
        [node("z", "8"), pod("thief", "8")],
        [node("z", "8"), pod("low", "1", on="z", priority=-1), pod("thief", "8")],
    ],
    ids=["too small", "a waiting pod takes the room", "a waiting pod evicts another for it"],
)
def test_the_last_node_can_still_stop_the_rollout(obstacle: list[Raw]) -> None:
    objects = [*map(node, NAMES), *daemon_set("agent", "1", *NAMES, "z"), *obstacle]

    certain, _, whole = both_ways(objects, "2")

    assert not certain
    assert not whole.complete
