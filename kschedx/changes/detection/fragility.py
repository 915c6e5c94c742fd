"""Sorts the risks of a drain or a failure by what their workloads' owners have to do."""

from __future__ import annotations

from kschedx.changes.scenarios.missing_pods import failure_of, has_unknown_roles
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.majority import lacks_majority
from kschedx.model.cluster.ownership import workload_kind
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import active_pods_of, budgets_left_broken
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def fragility_of(risk: Risk, world: World) -> Fragility:
    """Return how badly the workload of a risk fares in a simulation."""
    if risk.code in (RiskCode.REFUSED, RiskCode.STUCK):
        return Fragility.BLOCKS
    effect = risk.effect
    if risk.code is RiskCode.LOSS:
        return _of_loss(effect, world) if effect else Fragility.STAYS_DOWN
    if effect is None or risk.code not in (
        RiskCode.OUTAGE,
        RiskCode.NO_MAJORITY,
        RiskCode.PREEMPTION,
    ):
        return Fragility.OTHER
    if not effect.goes_down or workload_kind(effect.owner.kind).runs_to_completion:
        return Fragility.DIPS
    return Fragility.SINGLE_REPLICA if effect.wanted == 1 else Fragility.GOES_DOWN


def _of_loss(effect: Effect, world: World) -> Fragility:
    if effect.owner.kind == BARE_POD or failure_of(world, effect.owner):
        return Fragility.ENDS
    if effect.ends_down:
        return Fragility.STAYS_DOWN
    item = world.store.workloads.get(effect.owner)
    if lacks_majority(item, effect.after.min, effect.before):
        is_unknown = has_unknown_roles(world, effect.owner)
        return Fragility.STAYS_SHORT if is_unknown else Fragility.NO_MAJORITY
    is_member = item is not None and item.has_ordinals and world.failed_nodes
    if (
        is_member
        and not any(_lacks_room(live, world) for live in active_pods_of(effect.owner, world.store))
        and not budgets_left_broken(world, effect.owner)
    ):
        return Fragility.LOSES_MEMBER
    return Fragility.STAYS_SHORT


def _lacks_room(live: LivePod, world: World) -> bool:
    """Return whether a pod is Pending, although no volume ties it to the failed nodes."""
    return not live.node and not any(bound_volumes(live.pod, world.snapshot))
