"""The simulated eviction API, which deletes a pod unless its disruption budget forbids that.

`kubectl drain` removes pods through this API, so the responses here decide whether a simulated
drain goes on, retries or fails. A budget is a PodDisruptionBudget.

Upstream: pkg/registry/core/pod/storage/eviction.go Create, checkAndDecrement (v1.35.4).
Differences: if several pods of one budget are evicted at the same moment, one eviction succeeds and
the others always get a conflict.
"""

import enum
from fractions import Fraction
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import Seconds
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

ALWAYS_ALLOW: Final = "AlwaysAllow"
CONFLICT_SECONDS: Final = Fraction(1, 2)
"""Delay after which the API server itself retries an eviction that had a conflict."""
NOT_COUNTED_SECONDS: Final = 100
"""Seconds until an eviction fails because the budget's status is not yet up to date.

The API server responds "retry after 10 s", and the client retries ten times before it reports the
error.
"""


class EvictionResponse(enum.Enum):
    """The API server's response to an eviction request."""

    EVICTED = "evicted"
    """The eviction succeeded, and the pod is being deleted."""
    CONFLICT = "conflict"
    """The request conflicts with another eviction that has just changed the same budget."""
    REFUSED = "refused"
    """The budget allows no eviction now."""
    NOT_COUNTED = "not-counted"
    """The disruption controller has not yet counted the budget's pods."""
    SEVERAL_BUDGETS = "several-budgets"
    """More than one disruption budget covers the pod.

    This is an error even if every budget allows the eviction.
    """


class EvictionAttempt(Record):
    """The result of one eviction request."""

    answer: EvictionResponse
    budgets: tuple[str, ...] = ()
    """The budgets that cover the pod, as "namespace/name"."""


def is_in_phase_pending(world: World, live: LivePod) -> bool:
    """Return whether a pod is in phase Pending, in which no budget protects it.

    A pod that the simulation has created also counts if it is not Ready, and the failing pods of
    its workload are stuck in that phase, for example because their image cannot be pulled.
    """
    if live.pod.status.phase == "Pending":
        return True
    return not world.initial.has_pod(live) and world.initial.unready_pods.stays_pending(
        live, world.store
    )


class EvictionApi:
    """The eviction API of one simulation, which enforces disruption budgets."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._changed_at: dict[str, Seconds] = {}
        """The time at which an eviction last changed each budget."""

    def evict(self, live: LivePod, grace_seconds: int | None = None) -> EvictionAttempt:
        """Delete the pod if its disruption budget allows it, and return the response.

        `grace_seconds` overrides the pod's own grace period.
        """
        world = self._world
        budgets = tuple(sorted(world.budgets.covering(live.pod)))
        if live.terminal or live.terminating or is_in_phase_pending(world, live):
            budgets = ()  # budgets protect only running pods
        if len(budgets) > 1:
            return EvictionAttempt(EvictionResponse.SEVERAL_BUDGETS, budgets)
        if budgets:
            refusal = self._check_and_decrement(live, budgets[0])
            if refusal is not None:
                return EvictionAttempt(refusal, budgets)
        world.delete(live.key, why="evicted", by=Disruption.EVICTED, grace_seconds=grace_seconds)
        return EvictionAttempt(EvictionResponse.EVICTED, budgets)

    def _check_and_decrement(self, live: LivePod, key: str) -> EvictionResponse | None:
        """Return why the disruption budget `key` forbids the pod's eviction, or None.

        An allowed eviction normally lowers the budget's `disruptionsAllowed` by one. The exception
        is a pod that is not Ready and may be evicted under `unhealthyPodEvictionPolicy`.
        """
        world = self._world
        budget = world.snapshot.all(PodDisruptionBudget)[key]
        status = budget.status
        if not live.ready and (
            budget.spec.unhealthy_pod_eviction_policy == ALWAYS_ALLOW
            or status.current_healthy >= status.desired_healthy > 0
        ):
            return None
        if self._changed_at.get(key) == world.now:
            return EvictionResponse.CONFLICT
        if status.observed_generation < budget.metadata.generation:
            return EvictionResponse.NOT_COUNTED
        if status.disruptions_allowed <= 0:
            return EvictionResponse.REFUSED
        self._changed_at[key] = world.now
        # The simulated disruption controller normally recomputes the status. It cannot if the
        # pods' controllers are unknown, and the decremented value then stays.
        decremented = replace(status, disruptions_allowed=status.disruptions_allowed - 1)
        world.set_objects([replace(budget, status=decremented)])
        return None
