"""The eviction API: it deletes a pod unless that would break the pod's disruption budget.

Upstream: pkg/registry/core/pod/storage/eviction.go Create, checkAndDecrement (v1.35.4).
Differences: of several evictions under one budget at the same moment always one succeeds, and the
others conflict.
"""

from __future__ import annotations

import enum
from fractions import Fraction
from typing import Final

from kschedx.api.change import replaced
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.record import Record
from kschedx.cluster.clock import Seconds
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

ALWAYS_ALLOW: Final = "AlwaysAllow"
CONFLICT_SECONDS: Final = Fraction(1, 2)
"""The API server itself tries again after a conflict."""
NOT_COUNTED_SECONDS: Final = 100
"""A client follows "retry after 10 s" ten times before it reports the answer."""


class Answer(enum.Enum):
    """What the API server says."""

    EVICTED = "evicted"
    """The pod is being deleted."""
    CONFLICT = "conflict"
    """Another eviction has just changed the budget."""
    REFUSED = "refused"
    """The budget allows no eviction now."""
    NOT_COUNTED = "not-counted"
    """The disruption controller has not yet counted the budget's pods."""
    SEVERAL_BUDGETS = "several-budgets"
    """More than one budget covers the pod: an error, whatever they allow."""


class Eviction(Record):
    """A request and its answer."""

    answer: Answer
    budgets: tuple[str, ...] = ()
    """The budgets that cover the pod, as "namespace/name"."""


class EvictionApi:
    """The evictions of one run."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._changed: dict[str, Seconds] = {}
        """When an eviction last changed a budget."""

    def evict(self, live: LivePod, grace_seconds: int | None = None) -> Eviction:
        """Ask for the eviction of a pod."""
        world = self._world
        budgets = tuple(sorted(world.initial.budgets.of(live.pod)))
        if live.terminal or live.terminating or live.pod.status.phase == "Pending":
            budgets = ()  # they protect only running pods
        if len(budgets) > 1:
            return Eviction(Answer.SEVERAL_BUDGETS, budgets)
        for key in budgets:
            refused = self._refusal(live, key)
            if refused is not None:
                return Eviction(refused, budgets)
        world.delete(live.key, why="evicted", grace_seconds=grace_seconds)
        return Eviction(Answer.EVICTED, budgets)

    def _refusal(self, live: LivePod, key: str) -> Answer | None:
        """Why the budget does not let the pod go; None: it does."""
        world = self._world
        budget = world.snapshot.all(PodDisruptionBudget)[key]
        status = budget.status
        if not live.ready and (
            budget.spec.unhealthy_pod_eviction_policy == ALWAYS_ALLOW
            or status.current_healthy >= status.desired_healthy > 0
        ):
            return None
        if self._changed.get(key) == world.now:
            return Answer.CONFLICT
        if status.observed_generation < budget.metadata.generation:
            return Answer.NOT_COUNTED
        if status.disruptions_allowed <= 0:
            return Answer.REFUSED
        self._changed[key] = world.now
        # The disruption controller counts anew, but cannot if it does not know the pods' controllers.
        counted = replaced(status, disruptions_allowed=status.disruptions_allowed - 1)
        world.set_objects([replaced(budget, status=counted)])
        return None
