"""Ends the temporary steps of a fix, and drains the nodes that the pods have moved to."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final, cast

from kschedx.advice.edits.drains import AddReplicaForDrain, OneNodeAtATime, OrderNodes
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.goal import Tried
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    Drain,
    DrainEnd,
    Maintenance,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.variants import may_be_lifted, never_leaves
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.change import Apply, Settle, Uncordon
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World

_MAX_PODS: Final = 2000
_MAX_DRAINS: Final = 3
_OPTIONS: Final = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True)


def repeat_drain(tried: Tried, owners: Collection[Owner]) -> Repetition | None:
    """Return whether these workloads get through the next drain; None if that is not known."""
    edits = tried.trial.edits
    first = tried.drain
    is_of_plan = any(isinstance(edit, OneNodeAtATime | OrderNodes) for edit in edits)
    if first is None or is_of_plan or not owners or len(first.world.store.pods) > _MAX_PODS:
        return None
    scaled = {edit.owner: edit.before for edit in edits if type(edit) is AddReplicaForDrain}
    result = _back_to_normal(tried.part, first.maintenance.nodes, scaled)
    world = result.world
    nodes = sorted({_next_node(owner, world) for owner in owners})
    for node in filter(None, nodes[:_MAX_DRAINS]):
        plan = Maintenance(first.maintenance.control_plane, world.snapshot, (node,), _OPTIONS)
        result = result.continue_with(Drain(plan))
        drain = SimulatedMaintenance.of(plan, result, cast("DrainEnd", result.ends[-1]))
        for each in drain.blocked:
            owner = world.store.workload_of(each.pod)
            is_known = not world.not_checked or never_leaves(drain, each)
            if owner in owners and each.budgets and is_known:
                return Repetition(
                    Occasion.DRAIN,
                    lasts=False,
                    budgets=each.budgets,
                    is_of_several=len(owners) > 1,
                    is_scaled_back=owner in scaled,
                    is_certain=not may_be_lifted(drain),
                )
        was_outage = tried.goal.risk.code is RiskCode.OUTAGE
        if was_outage and any(e.owner in owners and e.goes_down for e in drain.effects):
            return Repetition(Occasion.DRAIN, lasts=False)
        # A budget of another workload may block this node. That is not the same problem.
        stays = any(
            live.node == node for each in owners for live in active_pods_of(each, world.store)
        )
        if stays or world.not_checked or drain.doubts or not world.settled:
            return None
        result = result.continue_with(Uncordon(node), Settle())
    is_whole = all(nodes) and len(nodes) <= _MAX_DRAINS
    return Repetition(Occasion.DRAIN, lasts=True) if is_whole else None


def _back_to_normal(
    fixed: Simulated, drained: Sequence[str], replicas: Mapping[Owner, int]
) -> Result:
    """Uncordon the drained nodes, and remove the replicas that were added for their drain."""
    # Further steps change a world, and the words of the fix still need that of `fixed`.
    result = fixed.scenario.simulate(fixed.world.choices.repeat()).result
    scaled_back = tuple(
        item.with_replicas(count)
        for owner, count in replicas.items()
        if isinstance(item := result.world.store.workloads.get(owner), Scalable)
    )
    uncordons = [Uncordon(name) for name in drained if name in result.world.cluster.nodes]
    return result.continue_with(*uncordons, Apply(scaled_back), Settle())


def _next_node(owner: Owner, world: World) -> str:
    """Return the node of a pod that has moved, or else of any pod of the workload."""
    pods = [live for live in active_pods_of(owner, world.store) if live.node]
    return min(pods, key=world.initial.has).node if pods else ""
