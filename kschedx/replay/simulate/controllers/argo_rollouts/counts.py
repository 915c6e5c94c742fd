"""Computes the pod counts and the traffic split of an Argo Rollouts canary update.

Each step of a canary sets a *weight*, the share of the traffic for the new ReplicaSet. A *basic*
canary has no traffic router, so the pod counts approximate the weight: 20% of 10 replicas is 2 new
and 8 stable pods. A *routed* canary leaves the split to a router, and keeps all stable pods unless
`dynamicStableScale` is set. The argument `observed` is always the Rollout with the pod counts of
its ReplicaSets at the start of one sync.

In `observed`, `new_replica_set` is the ReplicaSet with the Rollout's template, `stable_replica_set`
the one that was last fully rolled out (None if there is none), and `older_replica_sets` are all
others. The update `is_promoted` once `new_replica_set` is the stable one. `step` is the present
step, or None after the last.

Upstream: argo-rollouts utils/replicaset/canary.go, rollout/{trafficrouting,service}.go (v1.10.2).
Differences: the router applies a weight at once, and experiments get no traffic.
"""

from collections.abc import Sequence
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.workloads.argo_rollout import (
    CanaryStep,
    SetCanaryScale,
    TrafficWeights,
    WeightDestination,
)
from kschedx.replay.simulate.controllers.argo_rollouts.state import (
    ObservedRollout,
    ReplicaSetCounts,
    UpdateState,
)


class _PodLimits(NamedTuple):
    """What maxUnavailable and maxSurge allow for all ReplicaSets of a basic canary together."""

    min_available: int
    max_pods: int


def canary_counts(observed: ObservedRollout, weights: TrafficWeights | None) -> tuple[int, int]:
    """Return the next sizes of the new and the stable ReplicaSet.

    `weights` is the split of the traffic, which only a canary with traffic routing has.
    """
    if observed.item.canary.has_traffic_routing:
        return _routed_counts(observed, weights)
    return _basic_counts(observed)


def is_step_reached(observed: ObservedRollout, weights: TrafficWeights | None) -> bool:
    """Return whether the ReplicaSets have the pods that a setWeight step waits for."""
    canary = observed.item.canary
    stable = observed.stable_replica_set
    new_count, stable_count = canary_counts(observed, weights)
    if not has_enough_available(observed, observed.new_replica_set, new_count):
        return False
    if canary.has_traffic_routing and canary.dynamic_stable_scale:
        return True
    if stable is None or not stable_count == stable.replicas == stable.existing:
        return False
    # Without a router, the available pods of older ReplicaSets would still take traffic.
    return canary.has_traffic_routing or not any(
        replica_set.available for replica_set in observed.older_replica_sets
    )


def has_enough_available(
    observed: ObservedRollout, replica_set: ReplicaSetCounts, wanted: int
) -> bool:
    """Return whether a ReplicaSet has `wanted` pods available or meets replicaProgressThreshold."""
    threshold = observed.item.canary.replica_progress_threshold
    if threshold is None or threshold.value < 0:
        return wanted == replica_set.replicas == replica_set.available
    if threshold.type == "Percent":
        return replica_set.available * 100 >= threshold.value * wanted
    return replica_set.available >= threshold.value


def last_weight(steps: Sequence[CanaryStep]) -> int:
    """Return the weight of the last setWeight among these steps; 0 if there is none."""
    return next((step.set_weight for step in reversed(steps) if step.set_weight is not None), 0)


def step_weight(observed: ObservedRollout) -> int:
    """Return the weight that the steps ask for now.

    After an abort it is 0, except that dynamicStableScale walks back through the steps.
    """
    canary = observed.item.canary
    stable = observed.stable_replica_set
    if not observed.state.abort:
        if observed.step is None:  # all steps are done
            return canary.max_weight
        return last_weight(canary.steps[: observed.state.step_index + 1])
    if not canary.dynamic_stable_scale or stable is None:
        return 0
    # Go back to the last step that needs fewer new pods than the canary still stands for.
    canary_pods = max(observed.item.replicas - stable.available, observed.new_replica_set.available)
    smaller_steps = [
        step for step in canary.steps if _pods_for(observed, step.set_weight or 0) < canary_pods
    ]
    return last_weight(smaller_steps)


def _pods_for(observed: ObservedRollout, weight: int) -> int:
    """Return the share of the Rollout's replicas that a weight stands for, rounded up."""
    return -(-weight * observed.item.replicas // observed.item.canary.max_weight)


def _replicas_or_weight(observed: ObservedRollout) -> tuple[int | None, int]:
    """Return what decides the size of the new ReplicaSet, as (replicas, weight).

    If a setCanaryScale step states a number of pods, that is `replicas`, and `weight` is 0.
    Otherwise `replicas` is None.
    """
    if observed.state.promote_full or not observed.state.stable_hash or observed.is_promoted:
        return None, observed.item.canary.max_weight
    scale = _canary_scale(observed)
    if scale.replicas is not None:
        return max(scale.replicas, 0), 0
    if scale.weight is not None:
        return None, max(scale.weight, 0)
    return None, step_weight(observed)


def _canary_scale(observed: ObservedRollout) -> SetCanaryScale:
    """Return the setCanaryScale that is in force; an empty one if there is none."""
    canary = observed.item.canary
    if not canary.has_traffic_routing or observed.step is None:
        return SetCanaryScale()
    # An abort ends it, unless abortScaleDownDelaySeconds is 0, which keeps the new pods forever.
    if observed.state.abort and observed.abort_delay_seconds:
        return SetCanaryScale()
    for step in reversed(canary.steps[: observed.state.step_index + 1]):
        if (scale := step.set_canary_scale) is not None:
            return SetCanaryScale() if scale.match_traffic_weight else scale
    return SetCanaryScale()


def _routed_counts(observed: ObservedRollout, weights: TrafficWeights | None) -> tuple[int, int]:
    """Return the sizes of the new and the stable ReplicaSet of a canary with traffic routing."""
    canary = observed.item.canary
    replicas = observed.item.replicas

    def at_least_minimum(count: int) -> int:
        """Apply minPodsPerReplicaSet, except to a ReplicaSet that gets no pods at all."""
        return max(count, min(canary.min_pods_per_replica_set or 0, replicas)) if count > 0 else 0

    new_count, weight = _replicas_or_weight(observed)
    if new_count is None:
        new_count = at_least_minimum(_pods_for(observed, weight))
    if not canary.dynamic_stable_scale:
        return new_count, replicas
    stable_count = _pods_for(observed, canary.max_weight - weight)
    if weights is not None:
        # A ReplicaSet that is losing traffic keeps enough pods for what the router still sends it.
        stable_count = max(stable_count, _pods_for(observed, weights.stable.weight))
        if observed.state.abort:
            new_count = max(new_count, _pods_for(observed, weights.canary.weight))
    return at_least_minimum(new_count), at_least_minimum(stable_count)


def _closest_pair(replicas: int, weight: int, surge: int) -> tuple[int, int]:
    """Return the numbers of new and stable pods whose ratio is closest to a weight in percent.

    If `surge` is above 0, the two may add up to one more than `replicas`.
    """
    if replicas == 0:
        return 0, 0
    rounded_down = replicas * weight // 100
    rounded_up = -(-replicas * weight // 100)
    # Both ReplicaSets get a pod, unless the weight leaves one out or only one pod is allowed.
    one_may_be_empty = weight in (0, 100) or (replicas == 1 and surge == 0)
    totals = (replicas, replicas + 1) if surge > 0 else (replicas,)
    options = []  # pairs of the new pods and all pods
    for total in totals:
        if rounded_up < total or one_may_be_empty:
            options.append((rounded_up, total))
        # Exactly half a pod is rounded up. The test is in floating point, as in Argo Rollouts.
        is_half = total * (weight / 100) % 1 == 1 / 2
        if not is_half and (rounded_down or one_may_be_empty):
            options.append((rounded_down, total))

    def distance_from_weight(option: tuple[int, int]) -> float:
        new_pods, all_pods = option
        return abs(new_pods * 100 / all_pods - weight)

    new_count, total = min(options, key=distance_from_weight, default=(0, replicas))
    return new_count, total - new_count


def _basic_counts(observed: ObservedRollout) -> tuple[int, int]:
    """Return the next sizes of the new and the stable ReplicaSet of a canary without a router.

    The sizes move towards the weight only as far as maxSurge and maxUnavailable allow in one step.
    """
    item = observed.item
    new = observed.new_replica_set
    stable = observed.stable_replica_set
    strategy = item.rollout_limits
    limits = _PodLimits(
        min_available=item.replicas - strategy.max_unavailable,
        max_pods=item.replicas + strategy.max_surge,
    )
    may_add = max(
        limits.max_pods - sum(replica_set.replicas for replica_set in observed.replica_sets), 0
    )
    # While older ReplicaSets have pods, those are removed first, and these two only grow.
    older_have_pods = any(replica_set.replicas for replica_set in observed.older_replica_sets)

    if stable is None or stable.hash == new.hash:
        # There is no separate stable ReplicaSet, so the new one gets all replicas.
        if new.replicas <= item.replicas or older_have_pods:
            return new.replicas + min(may_add, max(item.replicas - new.replicas, 0)), 0
        other = stable or ReplicaSetCounts(hash="", replicas=0, available=0, existing=0)
        new_count, _ = _shrink(new, other, item.replicas, 0, limits)
        return new_count, 0

    _, weight = _replicas_or_weight(observed)
    new_target, stable_target = _closest_pair(item.replicas, weight, strategy.max_surge)
    # The stable ReplicaSet may grow first, and the new one gets what is left of the surge.
    added_to_stable = min(may_add, max(stable_target - stable.replicas, 0))
    added_to_new = min(may_add - added_to_stable, max(new_target - new.replicas, 0))
    stable_count = stable.replicas + added_to_stable
    new_count = new.replicas + added_to_new
    if older_have_pods:
        return new_count, stable_count
    if new_target < new.replicas:
        return _shrink(new, stable, new_target, stable_count, limits)
    target = stable_count if added_to_stable else min(stable_target, stable.replicas)
    stable_count, new_count = _shrink(stable, new, target, new_count, limits)
    return new_count, stable_count


def _shrink(
    replica_set: ReplicaSetCounts,
    other: ReplicaSetCounts,
    target: int,
    other_count: int,
    limits: _PodLimits,
) -> tuple[int, int]:
    """Return the next sizes of a ReplicaSet that shrinks towards `target`, and of the other one.

    `other_count` is the size that is planned for `other`. The limits may change it.
    """
    removable = replica_set.replicas + min(other.available, other.replicas) - limits.min_available
    count = max(target, replica_set.replicas - max(removable, 0))
    if removable <= 0:
        return count, other_count
    # Any pods above maxSurge are taken from the other ReplicaSet.
    other_count -= max(count + other_count - limits.max_pods, 0)
    # But it keeps as many of its available pods as maxUnavailable requires.
    available = min(replica_set.available, count) + min(other.available, other_count)
    shortfall = max(limits.min_available - available, 0)
    other_count += min(max(other.available - other_count, 0), shortfall)
    # What is then still above maxSurge is taken from the shrinking ReplicaSet.
    count -= max(count + other_count - limits.max_pods, 0)
    return count, other_count


def route_traffic(observed: ObservedRollout) -> UpdateState:
    """Return the state after the Services and the weights have followed the available pods."""
    state = observed.state
    new = observed.new_replica_set
    stable = observed.stable_replica_set
    canary = observed.item.canary
    if not canary.has_traffic_routing:
        return replace(state, weights=None)
    if stable is None:
        return state

    # A Service is switched to a ReplicaSet only once that has an available pod.
    abandoned_hash = _abandoned_canary_with_traffic(observed)
    if stable.available:
        state = replace(state, active_service_hash=stable.hash)
    if new.available and abandoned_hash is None:
        state = replace(state, canary_service_hash=new.hash)

    if abandoned_hash is None:
        canary_weight = _canary_weight(observed, stable)
    else:
        canary_weight = _weight_going_back(observed, stable)
    if state.abort and canary_weight == 0:
        state = replace(state, canary_service_hash=stable.hash)

    # The weights stay as they are until the stable ReplicaSet has the pods for its new share.
    stable_weight = canary.max_weight - canary_weight
    needed = stable_weight * observed.item.replicas // canary.max_weight
    if stable.available < needed and not has_enough_available(observed, stable, needed):
        return state
    canary_hash = new.hash if abandoned_hash is None else abandoned_hash
    weights = TrafficWeights(
        canary=WeightDestination(canary_weight, canary_hash),
        stable=WeightDestination(stable_weight, stable.hash),
    )
    return replace(state, weights=weights)


def _abandoned_canary_with_traffic(observed: ObservedRollout) -> str | None:
    """Return the hash of a canary that still gets traffic after a rollback; else None.

    With dynamicStableScale, an update shrinks the stable ReplicaSet. If the user then restores the
    stable template, the abandoned canary must serve until the stable pods are back.
    """
    weights = observed.state.weights
    new = observed.new_replica_set
    if not observed.is_promoted or not observed.item.canary.dynamic_stable_scale or weights is None:
        return None
    canary_hash = weights.canary.pod_template_hash
    if canary_hash != new.hash and new.available < observed.item.replicas:
        return canary_hash
    return None


def _canary_weight(observed: ObservedRollout, stable: ReplicaSetCounts) -> int:
    """Return the weight that the router should now give to the new ReplicaSet."""
    state = observed.state
    canary = observed.item.canary
    if state.abort:
        return _weight_going_back(observed, stable)
    if observed.is_promoted or not observed.new_replica_set.available:
        return 0
    # A full promotion skips the steps. With dynamicStableScale the weight then follows the
    # available new pods. Without it, the weight stays as it is until the promotion is complete.
    if state.promote_full and canary.dynamic_stable_scale:
        return (
            canary.max_weight * observed.new_replica_set.available // max(observed.item.replicas, 1)
        )
    if state.promote_full:
        return state.weights.canary.weight if state.weights is not None else 0
    if canary.steps and is_step_reached(observed, None):
        return step_weight(observed)
    # Until the pods for the current step are available, the previous weight stays.
    return last_weight(canary.steps[: state.step_index])


def _weight_going_back(observed: ObservedRollout, stable: ReplicaSetCounts) -> int:
    """Return the canary's weight after an abort or a rollback.

    It is 0, unless dynamicStableScale has shrunk the stable ReplicaSet. Then the weight falls only
    as fast as the stable pods come back.
    """
    canary = observed.item.canary
    weights = observed.state.weights
    if not canary.dynamic_stable_scale or not observed.item.replicas:
        return 0
    target_weight = step_weight(observed)
    # The share of the traffic for which no stable pods are available yet.
    uncovered = canary.max_weight - canary.max_weight * stable.available // observed.item.replicas
    if weights is None:
        return max(uncovered, target_weight)
    current_weight = weights.canary.weight
    if target_weight <= 0:
        return min(max(uncovered, 0), current_weight)
    return current_weight if uncovered > target_weight else min(target_weight, current_weight)
