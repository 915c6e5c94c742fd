"""The sizes that Argo Rollouts gives the ReplicaSets of a canary update, and their traffic.

Upstream: argo-rollouts utils/replicaset/canary.go, rollout/{trafficrouting,service}.go (v1.10.2).
Differences: the router applies a weight at once, and experiments get no traffic.
"""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.model.api.workloads.argo_rollout import (
    CanaryStep,
    SetCanaryScale,
    TrafficWeights,
    WeightDestination,
)
from kschedx.replay.simulate.controllers.argo_rollouts.state import SetSize, SyncState, UpdateState


def canary_counts(moment: SyncState, weights: TrafficWeights | None) -> tuple[int, int]:
    """Return the next sizes of the new and the stable ReplicaSet.

    `weights` is the split of the traffic, which only a canary with traffic routing has.
    """
    return _routed_counts(moment, weights) if moment.item.canary.routed else _basic_counts(moment)


def step_reached(moment: SyncState, weights: TrafficWeights | None) -> bool:
    """Return whether the ReplicaSets have the pods that a setWeight step waits for."""
    canary = moment.item.canary
    stable = moment.stable
    new_count, stable_count = canary_counts(moment, weights)
    if not enough_available(moment, moment.new, new_count):
        return False
    if canary.routed and canary.dynamic_stable_scale:
        return True
    if stable is None or not stable_count == stable.replicas == stable.existing:
        return False
    return canary.routed or not any(each.available for each in moment.older)


def enough_available(moment: SyncState, size: SetSize, wanted: int) -> bool:
    """Return whether a ReplicaSet has `wanted` pods available or meets replicaProgressThreshold."""
    threshold = moment.item.canary.replica_progress_threshold
    if threshold is None or threshold.value < 0:
        return wanted == size.replicas == size.available
    if threshold.type == "Percent":
        return size.available * 100 >= threshold.value * wanted
    return size.available >= threshold.value


def last_weight(steps: Sequence[CanaryStep]) -> int:
    """Return the weight of the last setWeight among these steps; 0 if there is none."""
    return next((step.set_weight for step in reversed(steps) if step.set_weight is not None), 0)


def step_weight(moment: SyncState) -> int:
    """Return the weight that the steps ask for now.

    After an abort it is 0, except that dynamicStableScale walks back through the steps.
    """
    canary = moment.item.canary
    stable = moment.stable
    if not moment.state.abort:
        done = canary.steps[: moment.state.step + 1]
        return canary.max_weight if moment.step is None else last_weight(done)
    if not canary.dynamic_stable_scale or stable is None:
        return 0
    pods = max(moment.item.replicas - stable.available, moment.new.available)
    return last_weight([s for s in canary.steps if _pods_for(moment, s.set_weight or 0) < pods])


def _pods_for(moment: SyncState, weight: int) -> int:
    return -(-weight * moment.item.replicas // moment.item.canary.max_weight)


def _replicas_or_weight(moment: SyncState) -> tuple[int | None, int]:
    """Return the number of new pods if setCanaryScale states one, and the weight to scale for."""
    if moment.state.promote_full or not moment.state.stable or moment.promoted:
        return None, moment.item.canary.max_weight
    scale = _canary_scale(moment)
    if scale.replicas is not None:
        return max(scale.replicas, 0), 0
    return None, step_weight(moment) if scale.weight is None else max(scale.weight, 0)


def _canary_scale(moment: SyncState) -> SetCanaryScale:
    """Return the setCanaryScale that is in force; an empty one if there is none."""
    canary = moment.item.canary
    if (
        canary.routed
        and moment.step is not None
        and not (moment.state.abort and moment.abort_delay)
    ):
        for step in reversed(canary.steps[: moment.state.step + 1]):
            if (scale := step.set_canary_scale) is not None:
                return SetCanaryScale() if scale.match_traffic_weight else scale
    return SetCanaryScale()


def _routed_counts(moment: SyncState, weights: TrafficWeights | None) -> tuple[int, int]:
    canary = moment.item.canary
    replicas = moment.item.replicas

    def at_least_minimum(count: int) -> int:
        return max(count, min(canary.min_pods_per_replica_set or 0, replicas)) if count > 0 else 0

    new, weight = _replicas_or_weight(moment)
    if new is None:
        new = at_least_minimum(_pods_for(moment, weight))
    if not canary.dynamic_stable_scale:
        return new, replicas
    stable = _pods_for(moment, canary.max_weight - weight)
    if weights is not None:
        stable = max(stable, _pods_for(moment, weights.stable.weight))
        if moment.state.abort:
            new = max(new, _pods_for(moment, weights.canary.weight))
    return at_least_minimum(new), at_least_minimum(stable)


def _closest_pair(replicas: int, weight: int, surge: int) -> tuple[int, int]:
    """Return the numbers of new and stable pods whose ratio is closest to a weight in percent."""
    if replicas == 0:
        return 0, 0
    low = replicas * weight // 100
    high = -(-replicas * weight // 100)
    zero_allowed = weight in (0, 100) or (replicas == 1 and surge == 0)
    options = []
    for total in (replicas, replicas + 1) if surge > 0 else (replicas,):
        if high < total or zero_allowed:
            options.append((high, total))
        tied = total * (weight / 100) % 1 == 1 / 2  # in floating point, as upstream
        if not tied and (low or zero_allowed):
            options.append((low, total))
    new, total = min(options, key=lambda o: abs(o[0] * 100 / o[1] - weight), default=(0, replicas))
    return new, total - new


def _basic_counts(moment: SyncState) -> tuple[int, int]:
    item = moment.item
    new = moment.new
    stable = moment.stable
    limits = item.limits
    most = item.replicas + limits.max_surge
    least = item.replicas - limits.max_unavailable
    room = max(most - sum(each.replicas for each in moment.sets), 0)
    if stable is None or stable.hash == new.hash:
        grown = new.replicas + min(room, max(item.replicas - new.replicas, 0))
        if new.replicas <= item.replicas or any(each.replicas for each in moment.older):
            return grown, 0
        return _shrink(new, stable or SetSize("", 0, 0, 0), item.replicas, 0, (least, most))[0], 0
    new_target, stable_target = _closest_pair(
        item.replicas, _replicas_or_weight(moment)[1], limits.max_surge
    )
    more_stable = min(room, max(stable_target - stable.replicas, 0))
    stable_count = stable.replicas + more_stable
    new_count = new.replicas + min(room - more_stable, max(new_target - new.replicas, 0))
    if any(each.replicas for each in moment.older):
        return new_count, stable_count
    if new_target < new.replicas:
        return _shrink(new, stable, new_target, stable_count, (least, most))
    target = stable_count if more_stable else min(stable_target, stable.replicas)
    stable_count, new_count = _shrink(stable, new, target, new_count, (least, most))
    return new_count, stable_count


def _shrink(
    size: SetSize, other: SetSize, target: int, other_count: int, bounds: tuple[int, int]
) -> tuple[int, int]:
    """Return the next sizes of a ReplicaSet that shrinks towards `target`, and of the other one.

    `bounds` holds the lowest number of available pods, and the highest number of pods.
    """
    least, most = bounds
    spare = size.replicas + min(other.available, other.replicas) - least
    count = max(target, size.replicas - max(spare, 0))
    if spare <= 0:
        return count, other_count
    other_count -= max(count + other_count - most, 0)
    available = min(size.available, count) + min(other.available, other_count)
    other_count += min(max(other.available - other_count, 0), max(least - available, 0))
    return count - max(count + other_count - most, 0), other_count


def route_traffic(moment: SyncState) -> UpdateState:
    """Return the state after the Services and the weights have followed the available pods."""
    state = moment.state
    new = moment.new
    stable = moment.stable
    canary = moment.item.canary
    if not canary.routed or stable is None:
        return replace(state, weights=state.weights if canary.routed else None)
    leaving = _left_by_rollback(moment)
    if stable.available:
        state = replace(state, active_service=stable.hash)
    if new.available and leaving is None:
        state = replace(state, canary_service=new.hash)
    weight = _weight_going_back(moment, stable) if leaving is not None else _weight(moment, stable)
    if state.abort and weight == 0:
        state = replace(state, canary_service=stable.hash)
    rest = canary.max_weight - weight
    needed = rest * moment.item.replicas // canary.max_weight
    if stable.available < needed and not enough_available(moment, stable, needed):
        return state
    to_canary = WeightDestination(weight, new.hash if leaving is None else leaving)
    return replace(state, weights=TrafficWeights(to_canary, WeightDestination(rest, stable.hash)))


def _left_by_rollback(moment: SyncState) -> str | None:
    """Return the hash that keeps traffic until the stable pods are back; None if none does.

    This happens when dynamicStableScale has shrunk the stable ReplicaSet and its template returns.
    """
    weights = moment.state.weights
    new = moment.new
    if not moment.promoted or not moment.item.canary.dynamic_stable_scale or weights is None:
        return None
    canary = weights.canary.pod_template_hash
    return canary if canary != new.hash and new.available < moment.item.replicas else None


def _weight(moment: SyncState, stable: SetSize) -> int:
    state = moment.state
    canary = moment.item.canary
    if state.abort:
        return _weight_going_back(moment, stable)
    if moment.promoted or not moment.new.available:
        return 0
    if state.promote_full and canary.dynamic_stable_scale:
        return canary.max_weight * moment.new.available // max(moment.item.replicas, 1)
    if state.promote_full:
        return state.weights.canary.weight if state.weights is not None else 0
    if canary.steps and step_reached(moment, None):
        return step_weight(moment)
    return last_weight(canary.steps[: state.step])


def _weight_going_back(moment: SyncState, stable: SetSize) -> int:
    """Return the weight after an abort or rollback: what the stable pods cannot take yet."""
    canary = moment.item.canary
    weights = moment.state.weights
    if not canary.dynamic_stable_scale or not moment.item.replicas:
        return 0
    wanted = step_weight(moment)
    uncovered = canary.max_weight - canary.max_weight * stable.available // moment.item.replicas
    if weights is None:
        return max(uncovered, wanted)
    if wanted <= 0:
        return min(max(uncovered, 0), weights.canary.weight)
    return weights.canary.weight if uncovered > wanted else min(wanted, weights.canary.weight)
