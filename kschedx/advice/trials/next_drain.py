"""Tests whether the fix for a stuck drain lasts, or whether the next drain gets stuck again.

A fix such as "add a replica during the drain" helps only once. After the fixed drain, this module
uncordons the nodes, removes the extra replicas, and drains the nodes to which the pods have moved.
The result is a `Repetition`, which the answer shows as a `Lasts` row if the problem returns.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Final, cast

from kschedx.advice.edits.drains import AddReplicaForDrain, OneNodeAtATime, OrderNodes
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.goal import SimulatedEdits
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    Drain,
    DrainEnd,
    Maintenance,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.variants import may_all_budgets_be_lifted, stays_despite_room
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.change import Apply, Settle, Uncordon
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World

_MAX_PODS: Final = 2000
"""In a cluster with more pods, further drains would slow the answer down too much."""
_MAX_DRAINS: Final = 3
_OPTIONS: Final = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True)


def repeat_drain(tried: SimulatedEdits, owners: Collection[Owner]) -> Repetition | None:
    """Return whether the workloads in `owners` get through the next drain; None if it is unknown.

    `tried` is the simulation of the first drain with the fix.
    """
    edits = tried.proposed.edits
    first_drain = tried.drain
    changes_node_order = any(isinstance(edit, OneNodeAtATime | OrderNodes) for edit in edits)
    if first_drain is None or changes_node_order or not owners:
        return None
    if len(first_drain.world.store.pods) > _MAX_PODS:
        return None
    usual_replicas = {
        edit.owner: edit.replicas_before for edit in edits if type(edit) is AddReplicaForDrain
    }
    result = _back_to_normal(tried.simulated_part, first_drain.maintenance.nodes, usual_replicas)
    control_plane = first_drain.maintenance.control_plane
    world = result.world  # Each further step changes this object in place.
    nodes = sorted({_next_node(owner, world) for owner in owners})
    for node in filter(None, nodes[:_MAX_DRAINS]):
        plan = Maintenance(control_plane, world.snapshot, (node,), _OPTIONS)
        result = result.continue_with(Drain(plan))
        drain = SimulatedMaintenance.of(plan, result, cast("DrainEnd", result.action_results[-1]))
        for blocked in drain.blocked_pods:
            owner = world.store.workload_of(blocked.pod)
            # If some pod's scheduling could not be checked, the block may depend on that.
            is_known = not world.not_checked or stays_despite_room(drain, blocked)
            if owner in owners and blocked.budgets and is_known:
                return Repetition(
                    Occasion.DRAIN,
                    is_lasting=False,
                    budgets=blocked.budgets,
                    has_several_workloads=len(owners) > 1,
                    had_extra_replica=owner in usual_replicas,
                    is_certain=not may_all_budgets_be_lifted(drain),
                )
        was_outage = tried.goal.risk.code is RiskCode.OUTAGE
        if was_outage and any(
            effect.owner in owners and effect.has_outage for effect in drain.effects
        ):
            return Repetition(Occasion.DRAIN, is_lasting=False)
        # A budget of another workload may have stopped the drain before these pods left. That is
        # not the same problem, and proves nothing.
        pods = (live for workload in owners for live in active_pods_of(workload, world.store))
        has_pod_on_node = any(live.node == node for live in pods)
        if has_pod_on_node or world.not_checked or drain.doubts or not world.settled:
            return None
        result = result.continue_with(Uncordon(node), Settle())
    has_tested_all = all(nodes) and len(nodes) <= _MAX_DRAINS
    return Repetition(Occasion.DRAIN, is_lasting=True) if has_tested_all else None


def _back_to_normal(
    fixed: Simulated, drained: Sequence[str], replicas: Mapping[Owner, int]
) -> Result:
    """Continue the fixed drain: uncordon its nodes, and scale the workloads back to `replicas`."""
    # Further steps change a simulated cluster in place, and the description of the fix still needs
    # that of `fixed`. So the drain is simulated anew, in the same order of events.
    result = fixed.scenario.simulate(fixed.world.choices.repeat()).result
    scaled_back = []
    for owner, count in replicas.items():
        workload = result.world.store.workloads.get(owner)
        if isinstance(workload, Scalable):
            scaled_back.append(workload.with_replicas(count))
    uncordons = [Uncordon(name) for name in drained if name in result.world.cluster.nodes]
    return result.continue_with(*uncordons, Apply(tuple(scaled_back)), Settle())


def _next_node(owner: Owner, world: World) -> str:
    """Return the node to drain next for a workload; empty if none of its pods has a node."""
    pods = [live for live in active_pods_of(owner, world.store) if live.node]
    if not pods:
        return ""
    # Prefer the replacement of an evicted pod, which the initial state does not have.
    return min(pods, key=world.initial.has_pod).node
