"""Finds out from conditions and events whether Karpenter's launches of instances are failing.

A replay may show that Karpenter would add a node for a pod, and yet no node comes. There are two
kinds of trouble. A NodePool is *sold out* if the cloud keeps refusing its launches for lack of
capacity or quota. It has a *failure* if launches end in another error, or if the instances never
join the cluster.

Upstream: sigs.k8s.io/karpenter pkg/controllers/nodeclaim/lifecycle/{launch,liveness,events}.go,
pkg/controllers/provisioning/scheduling/events.go (v1.15.0).
Differences: Karpenter remembers which offerings the cloud has refused, and no object shows them.
After repeated refusals, a whole capacity type of a NodePool counts as unavailable.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from itertools import takewhile
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.karpenter import (
    REGISTRATION_FAILED,
    REGISTRATION_HEALTHY,
    FlexibleRequirement,
    NodeClaim,
    NodePool,
    NodePoolCondition,
)
from kschedx.model.api.meta import Condition
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import NOT_IN
from kschedx.model.cluster.clock import Calendar, age_of
from kschedx.model.cluster.status.events import ReportedMessage, events_of, latest_event
from kschedx.model.cluster.status.needs import GIVE_UP_SECONDS
from kschedx.model.ecosystem.event_phrases import NO_CAPACITY, NO_TYPES, NOMINATED, Meaning
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE, NODE_POOL, ON_DEMAND, SPOT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import any_value_requirement
from kschedx.replay.autoscalers.reasons import Reason, Why

_MIN_REFUSALS: Final = 2
"""How many refusals in a row count as trouble. After one, Karpenter tries other offerings."""
_MAX_EVENT_AGE_SECONDS: Final = 600
"""The age after which a refusal is ignored.

Karpenter retries a refused offering after 3 minutes, so a permanent shortage causes newer events.
"""
_LAUNCHED: Final = "Launched"
_AWAITING_RECONCILIATION: Final = "AwaitingReconciliation"
"""The reason of a NodeClaim's condition that Karpenter has not worked on yet."""


class SoldOut(Record):
    """The cloud has refused the latest launches of a NodePool, one after the other."""

    capacity_types: tuple[str, ...]
    """The capacity types that count as unavailable: "spot", "on-demand" or both."""
    launches: int
    """The number of refused launches."""
    error: str
    """The phrase about quota or capacity in the cloud's error; empty if none is recognized."""


class Launches(Record, dict=True):
    """Karpenter's recent launches in the real cluster. Simulated changes do not affect them."""

    snapshot: Snapshot

    @cached_property
    def sold_out_pools(self) -> Mapping[str, SoldOut]:
        """The NodePools that get no instance of some capacity type now, by name."""
        pools = self.snapshot.all(NodePool).items()
        return {name: shortage for name, pool in pools if (shortage := self._find_sold_out(pool))}

    def _ongoing_refusals(self, pool: NodePool) -> tuple[ReportedMessage, ...]:
        """Return the cloud's refusals since the pool's last successful launch, newest first.

        The result is empty if there are too few of them, or if even the newest is old.
        """
        launched = (claim for claim in self._claims_of(pool) if claim.status.provider_id)
        last_launch_time = max(map(_creation_time, launched), default="")
        events = events_of(self.snapshot, pool, NO_CAPACITY)
        refusals = tuple(takewhile(lambda event: event.seen_at > last_launch_time, events))
        if len(refusals) < _MIN_REFUSALS or not self._is_recent(refusals[0]):
            return ()
        return refusals

    def failure_for(self, pod_key: str, pool_name: str) -> Reason | None:
        """Return why the NodePool's launches fail for this pod or for all; None if they do not."""
        if pool_name in self.failures:
            return self.failures[pool_name]
        pool = self.snapshot.get(NodePool, pool_name)
        claim_name = self.nominated_claim(pod_key)
        # A NodeClaim is named "<NodePool>-<suffix>". Karpenter deletes it if its launch is refused.
        is_of_pool = claim_name.rpartition("-")[0] == pool_name
        claim_is_gone = is_of_pool and not self.snapshot.get(NodeClaim, claim_name)
        # The pod's own launch must have been refused. A sold-out pool is reported by
        # `sold_out_pools`.
        if not pool or not claim_is_gone or pool_name in self.sold_out_pools:
            return None
        refusals = self._ongoing_refusals(pool)
        if not refusals:
            return None
        return Why.LAUNCHES_FAILED.of(pool=pool_name, error=_error_phrase(refusals[0]))

    def _find_sold_out(self, pool: NodePool) -> SoldOut | None:
        """Return which capacity types the NodePool cannot get; None if it is not sold out."""
        if not (refusals := self._ongoing_refusals(pool)):
            return None
        requirement = template_requirements(pool).get(
            CAPACITY_TYPE, any_value_requirement(CAPACITY_TYPE)
        )
        allowed = tuple(filter(requirement.allows, (SPOT, ON_DEMAND)))
        # The refusals may concern only one pod's rare instance type. So a NodePool that is not
        # limited to spot is sold out only if Karpenter also reports that it has no offering left.
        if allowed != (SPOT,) and not self._is_recent(latest_event(self.snapshot, pool, NO_TYPES)):
            return None
        # The user's `--with` file may have added on-demand to a NodePool that ran out of spot.
        only_spot_failed = self.snapshot.has_what_if_changes and refusals[0].find_phrase(
            Meaning.NO_SPOT
        )
        return SoldOut(
            (SPOT,) if only_spot_failed else allowed, len(refusals), _error_phrase(refusals[0])
        )

    def _is_recent(self, event: ReportedMessage | None) -> bool:
        return (
            event is not None and (event.age_seconds(self._calendar) or 0) <= _MAX_EVENT_AGE_SECONDS
        )

    @cached_property
    def _calendar(self) -> Calendar:
        return Calendar.of(self.snapshot)

    def _claims_of(self, pool: NodePool) -> Iterator[NodeClaim]:
        claims = self.snapshot.all(NodeClaim).values()
        return (claim for claim in claims if claim.metadata.labels.get(NODE_POOL) == pool.name)

    def without_sold_out(self, snapshot: Snapshot, except_pool: str = "") -> Snapshot:
        """Return the snapshot with NodePools changed to exclude their sold-out capacity types.

        The NodePool named `except_pool` is left as it is.
        """
        narrowed_pools = []
        for name, shortage in self.sold_out_pools.items():
            if name != except_pool and (pool := snapshot.get(NodePool, name)):
                exclusion = FlexibleRequirement(CAPACITY_TYPE, NOT_IN, shortage.capacity_types)
                narrowed_pools.append(pool.with_requirements(*pool.requirements, exclusion))
        return snapshot.with_objects(narrowed_pools) if narrowed_pools else snapshot

    @cached_property
    def failures(self) -> Mapping[str, Reason]:
        """Why a NodePool's latest instances have not become nodes, for each failing NodePool."""
        pools = self.snapshot.all(NodePool).items()
        return {name: reason for name, pool in pools if (reason := self._find_failure(pool))}

    def _find_failure(self, pool: NodePool) -> Reason | None:
        """Return the failure that the NodePool or its newest NodeClaim reports, or None."""
        health = next((c for c in pool.status.conditions if c.type == REGISTRATION_HEALTHY), None)
        if health and health.status == "False" and not self._has_recovered(pool, health):
            if health.reason == REGISTRATION_FAILED:
                return Why.NEVER_JOINED.of(pool=pool.name)
            return _launch_failure(pool, health)
        newest_claim = max(self._claims_of(pool), key=_creation_time, default=None)
        if newest_claim is None or newest_claim.status.provider_id:  # launched claims have an ID
            return None
        launch = _find_condition(newest_claim.status.conditions, _LAUNCHED)
        is_failing = launch.status != "True" and launch.reason not in ("", _AWAITING_RECONCILIATION)
        return _launch_failure(pool, launch) if is_failing else None

    def _has_recovered(self, pool: NodePool, health: NodePoolCondition) -> bool:
        """Return whether launches work again, although the condition `health` is still False.

        Karpenter resets the condition only when three of the last four launches have worked. Here
        the newest NodeClaim that has joined or timed out decides: it must have joined, and be newer
        than the condition.
        """
        finished_claims = (
            claim
            for claim in self._claims_of(pool)
            if claim.status.node_name or self.is_late(claim)
        )
        newest = max(finished_claims, key=_creation_time, default=None)
        unhealthy_since = health.last_transition_time
        if not newest or not unhealthy_since or not newest.status.node_name:
            return False
        return _creation_time(newest) > unhealthy_since

    def is_late(self, claim: NodeClaim) -> bool:
        """Return whether a NodeClaim has taken so long that its node is not to be expected."""
        return (age_of(claim.metadata.creation_timestamp, self._calendar) or 0) > GIVE_UP_SECONDS

    def nominated_claim(self, pod_key: str) -> str:
        """Return the NodeClaim that the pod's latest Nominated event names; "" if none does."""
        pod = self.snapshot.get(Pod, pod_key)
        event = pod and latest_event(self.snapshot, pod, NOMINATED)
        return event.nominee if event else ""


def _error_phrase(refusal: ReportedMessage) -> str:
    phrase = refusal.find_phrase(Meaning.QUOTA) or refusal.find_phrase(Meaning.OUT_OF_STOCK)
    return phrase.text if phrase else ""


def _creation_time(claim: NodeClaim) -> str:
    return claim.metadata.creation_timestamp or ""


def _find_condition(conditions: tuple[Condition, ...], name: str) -> Condition:
    """Return the condition of the type `name`, or a blank one if there is none."""
    return next(
        (condition for condition in conditions if condition.type == name), Condition(name, "")
    )


def _launch_failure(pool: NodePool, condition: Condition) -> Reason:
    error = condition.message or condition.reason.removeprefix("LaunchFailed")
    return Why.LAUNCHES_FAILED.of(pool=pool.name, error=error)
