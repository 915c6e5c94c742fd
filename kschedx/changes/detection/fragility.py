"""Classifies how badly a workload fares when a node is drained or fails.

When the drain or failure of each node is simulated, the answer groups the workloads by their
`Fragility`. The classes follow what a workload's owners have to do. For example, a single replica
that is briefly down is set apart from a workload that stays down.
"""

from kschedx.changes.scenarios.missing_pods import has_unknown_roles
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.workloads.majority import lacks_majority
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import (
    active_pods_of,
    budgets_left_broken,
    why_workload_failed,
)
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def fragility_of(risk: Risk, world: World) -> Fragility:
    """Return how badly the workload of a risk fares. `world` is the simulation's final state."""
    if risk.code in (RiskCode.REFUSED, RiskCode.STUCK):
        return Fragility.BLOCKS
    effect = risk.effect
    if risk.code is RiskCode.LOSS:
        # The loss of the control plane has no `effect` on one workload.
        return _fragility_of_loss(effect, world) if effect else Fragility.STAYS_DOWN
    loses_ready_pods = risk.code in (RiskCode.OUTAGE, RiskCode.NO_MAJORITY, RiskCode.PREEMPTION)
    if effect is None or not loses_ready_pods:
        return Fragility.OTHER
    if not effect.has_outage or workload_kind(effect.owner.kind).runs_to_completion:
        return Fragility.DIPS
    return Fragility.SINGLE_REPLICA if effect.wanted == 1 else Fragility.GOES_DOWN


def _fragility_of_loss(effect: Effect, world: World) -> Fragility:
    """Classify a workload that ends with fewer Ready pods than it had and wants."""
    if effect.owner.kind == BARE_POD or why_workload_failed(world, effect.owner):
        return Fragility.ENDS
    if effect.ends_with_no_ready_pod:
        return Fragility.STAYS_DOWN
    workload = world.store.workloads.get(effect.owner)
    if lacks_majority(workload, effect.after.min, effect.before):
        # The pods of an unknown operator may not be peers, and so may need no majority.
        may_not_be_peers = has_unknown_roles(world, effect.owner)
        return Fragility.STAYS_SHORT if may_not_be_peers else Fragility.NO_MAJORITY
    # A StatefulSet does not replace a pod on a failed node. That needs no action if the other pods
    # satisfy its budget, and if a lack of room is not what keeps a pod away.
    is_stateful_set_in_failure = (
        workload is not None and workload.has_ordinals and world.failed_nodes
    )
    if (
        is_stateful_set_in_failure
        and not any(_lacks_room(live, world) for live in active_pods_of(effect.owner, world.store))
        and not budgets_left_broken(world, effect.owner)
    ):
        return Fragility.LOSES_MEMBER
    return Fragility.STAYS_SHORT


def _lacks_room(live: LivePod, world: World) -> bool:
    """Return whether a pod is Pending, although no volume ties it to the failed nodes."""
    return not live.node and not any(bound_volumes(live.pod, world.snapshot))
