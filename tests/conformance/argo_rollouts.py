"""Answers Argo Rollouts' cases: `python -m tests.conformance.argo_rollouts < cases.jsonl`.

The simulated controllers of Rollouts and ReplicaSets do all scaling. As in the judge, one node has
`room` cpus, pods start and vanish at once, and the clock moves only when nothing else does.
"""

import json
import math
import sys
from typing import Any

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.quantity import CPU
from kschedx.model.api.release import parse_release
from kschedx.model.api.workloads.argo_rollout import ArgoRollout
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import ROLLOUT_HASH_LABEL, Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.controllers.argo_rollouts.counts import canary_counts, is_step_reached
from kschedx.replay.simulate.controllers.argo_rollouts.state import (
    ObservedRollout,
    ReplicaSetCounts,
    UpdateState,
)
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.controllers.replicaset import replica_sets_by_age
from kschedx.replay.simulate.simulation import Simulation, reconcile
from kschedx.replay.simulate.world import World
from tests.builders import control_plane
from tests.loading import snapshot_from_objects

Raw = dict[str, Any]
TICK_SECONDS = 15
TICKS_UNTIL_PROMOTION = 10
TICKS_UNTIL_REST = 50
NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node"}}


def counts(case: Raw) -> Raw:
    """Return the sizes after one sync of a canary update."""
    item = msgspec.convert(case["rollout"], ArgoRollout)
    status = item.status
    sets = {
        (name := each.metadata.labels[ROLLOUT_HASH_LABEL]): ReplicaSetCounts(
            name, each.replicas, each.status.available_replicas, each.status.replicas
        )
        for each in msgspec.convert(case["replicaSets"], list[ReplicaSet])
    }
    state = UpdateState(
        status.stable_rs,
        status.current_pod_hash,
        status.current_step_index or 0,
        status.abort,
        status.promote_full,
    )
    moment = ObservedRollout(item, state, tuple(sets.values()), sets[state.current_hash])
    new, stable = canary_counts(moment, status.canary.weights)
    return {
        "maxSurge": item.rollout_limits.max_surge,
        "maxUnavailable": item.rollout_limits.max_unavailable,
        "new": new,
        "stable": stable,
        "reached": is_step_reached(moment, status.canary.weights),
    }


def version(item: Workload) -> str:
    return item.template.metadata.labels["version"]


class OneNode(World):
    """A simulated cluster that records each ReplicaSet's sizes, and has the judge's kubelet."""

    def __init__(self) -> None:
        release = parse_release("1.35")
        snapshot = snapshot_from_objects([json.dumps(NODE).encode()], release)
        super().__init__(control_plane(KubeScheduler(release)), snapshot, Timing())
        self.sizes: dict[str, int] = {}
        self.scales: list[str] = []
        self.peak = 0

    def set_workload(self, item: Workload) -> None:
        super().set_workload(item)
        if isinstance(item, ReplicaSet):
            if self.sizes.get(version(item), 0) != item.replicas:
                self.scales.append(f"{version(item)}={item.replicas}")
            self.sizes[version(item)] = item.replicas
            self.peak = max(self.peak, sum(self.sizes.values()))

    def delete(self, key: str, **_: Any) -> None:
        self.remove_pod(key)

    def start_pods(self, room: float) -> bool:
        """Start the waiting pods that fit, the oldest first, and return whether there were any."""
        pods = list(self.store.pods.values())
        free = room * 1000 - sum(live.view.requests[CPU] for live in pods if live.node)
        started = False
        for live in pods:
            if not live.node and live.view.requests[CPU] <= free:
                free, started = free - live.view.requests[CPU], True
                self.make_ready(self.bind(live, "node"))
        return started


def settle(world: OneNode, owner: Owner, room: float, *, promote: bool) -> None:
    """Run the controllers, the pods, a person and then the clock, until nothing changes."""
    controller = controller_of(world, owner)
    quiet, before = 0, None
    while quiet < TICKS_UNTIL_REST:
        world.dirty[owner] = None
        reconcile(world)
        if controller.abort_after_seconds is not None:
            controller.abort()
        if promote and quiet == TICKS_UNTIL_PROMOTION:
            controller.promote()
        after = controller.state, len(world.scales), controller.timed_out
        if world.start_pods(room) or after != before:
            quiet, before = 0, after
        else:
            quiet, world.now = quiet + 1, world.now + TICK_SECONDS


def rest(world: OneNode, owner: Owner) -> Raw:
    """Return the state in which a change has come to rest."""
    controller, sets = controller_of(world, owner), replica_sets_by_age(world, owner)
    state, item = controller.state, controller.item
    versions = {each.metadata.labels[ROLLOUT_HASH_LABEL]: version(each) for each in sets}
    pods = {version(each): world.store.pods_of(Owner.of(each)) for each in sets}
    available = {name: sum(live.ready for live in members) for name, members in pods.items()}
    avoids = {
        version(each): versions[term.label_selector.match_expressions[0].values[0]]
        for each in sets
        if (affinity := each.template.spec.affinity) is not None
        for term in affinity.pod_anti_affinity.required
    }
    healthy = (
        state.stable_hash == state.current_hash
        and not controller.timed_out
        and available[version(item)] >= item.replicas
        and all(live.ready for live in world.store.pods.values())
    )
    outcome = "completes" if healthy else "stuck"
    return {
        "outcome": "aborted" if state.abort else outcome if state.paused_at is None else "held",
        **({"step": state.step_index} if item.canary.steps else {}),
        "scales": world.scales,
        "peak": world.peak,
        "replicas": {name: len(members) for name, members in pods.items()},
        "available": available,
        **({"avoids": avoids} if avoids else {}),
    }


def update(case: Raw) -> Raw:
    """Run the Rollout with its first template, and then make each change."""
    item, world = msgspec.convert(case["rollout"], ArgoRollout), OneNode()
    if item.not_simulated_reason:
        return {"invalid": item.not_simulated_reason}
    owner, simulation, after = Owner.of(item), Simulation(world), []
    simulation.apply_workloads([item])
    controller = controller_of(world, owner)
    controller.promotes = False
    settle(world, owner, math.inf, promote=False)
    for change in case["changes"]:
        world.now += 1  # ReplicaSets are ordered by their age
        world.scales, world.peak = [], len(world.store.pods)
        if change.get("abort"):
            controller.abort()
        if "template" in change:
            template = msgspec.convert(change["template"], type(item.template))
            item = replace(item, spec=replace(item.spec, template=template))
        simulation.apply_workloads([item])
        settle(world, owner, case["room"], promote=case.get("promote", False))
        after.append(rest(world, owner))
    return {"after": after}


def verdict(case: Raw) -> Raw:
    """Return the verdict on a case, in the judge's format."""
    return {"id": case["id"], **(update(case) if case.get("changes") else counts(case))}


if __name__ == "__main__":
    for line in filter(str.strip, sys.stdin):
        print(json.dumps(verdict(json.loads(line))))
