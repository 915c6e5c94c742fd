"""What Karpenter has begun or failed at, as its conditions and events show it.

Upstream: sigs.k8s.io/karpenter pkg/controllers/nodeclaim/lifecycle/{launch,liveness,events}.go,
pkg/controllers/provisioning/scheduling/events.go (v1.15.0).
Differences: Karpenter remembers which offerings the cloud has refused, and no object shows them.
After repeated refusals, a whole capacity type of a NodePool counts as unavailable.
"""

from collections.abc import Iterator, Mapping
from itertools import takewhile
from typing import Final

from kschedx.base.record import Record, cached_property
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
from kschedx.model.cluster.events import Reported, events_of, latest_event
from kschedx.model.cluster.needs import GIVE_UP_SECONDS
from kschedx.model.ecosystem.event_phrases import NO_CAPACITY, NO_TYPES, NOMINATED, Meaning
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE, NODE_POOL, ON_DEMAND, SPOT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import anything
from kschedx.replay.autoscalers.reasons import Reason, Why

_MIN_REFUSALS: Final = 2
"""One refusal is usual: Karpenter then tries the pool's other offerings."""
_MAX_AGE_SECONDS: Final = 600
"""Karpenter tries a refused offering again after 3 minutes, so an older refusal is over."""
_LAUNCHED: Final = "Launched"
_NOT_TRIED: Final = "AwaitingReconciliation"


class SoldOut(Record):
    """The cloud has refused the latest launches of a NodePool, one after the other."""

    capacity_types: tuple[str, ...]
    launches: int
    error: str
    """The known words of the cloud's error; empty if there are none."""


class Launches(Record, dict=True):
    """The launches in the cluster as it was read. No fix and no simulation changes them."""

    snapshot: Snapshot

    @cached_property
    def sold_out(self) -> Mapping[str, SoldOut]:
        """The NodePools that get no instance of some capacity type now, by name."""
        pools = self.snapshot.all(NodePool).items()
        return {name: found for name, pool in pools if (found := self._sold_out(pool))}

    def _refusals(self, pool: NodePool) -> tuple[Reported, ...]:
        """Return the cloud's refusals since the pool's last launch, if they repeat and go on."""
        launched = (claim for claim in self._claims(pool) if claim.status.provider_id)
        last = max(map(_creation, launched), default="")
        events = events_of(self.snapshot, pool, NO_CAPACITY)
        refusals = tuple(takewhile(lambda event: event.seen_at > last, events))
        return refusals if len(refusals) >= _MIN_REFUSALS and self._is_recent(refusals[0]) else ()

    def failure_for(self, key: str, pool_name: str) -> Reason | None:
        """Return why a NodePool's launches fail for all pods, or for the one with this key."""
        if pool_name in self.failures:
            return self.failures[pool_name]
        pool = self.snapshot.get(NodePool, pool_name)
        claim = self.nominated_claim(key)
        is_gone = claim.rpartition("-")[0] == pool_name and not self.snapshot.get(NodeClaim, claim)
        if not (pool and is_gone) or pool_name in self.sold_out:
            return None
        refusals = self._refusals(pool)
        return (
            Why.LAUNCHES_FAILED.of(pool=pool_name, error=_error(refusals[0])) if refusals else None
        )

    def _sold_out(self, pool: NodePool) -> SoldOut | None:
        if not (refusals := self._refusals(pool)):
            return None
        requirement = template_requirements(pool).get(CAPACITY_TYPE, anything(CAPACITY_TYPE))
        allowed = tuple(filter(requirement.allows, (SPOT, ON_DEMAND)))
        if allowed != (SPOT,) and not self._is_recent(latest_event(self.snapshot, pool, NO_TYPES)):
            return None  # the refusals may be those of one pod's rare instance type
        # With --with, the NodePool may allow more than the one that has failed.
        is_spot = self.snapshot.has_what_if_changes and refusals[0].phrase(Meaning.NO_SPOT)
        return SoldOut((SPOT,) if is_spot else allowed, len(refusals), _error(refusals[0]))

    def _is_recent(self, event: Reported | None) -> bool:
        return event is not None and (event.age(self._calendar) or 0) <= _MAX_AGE_SECONDS

    @cached_property
    def _calendar(self) -> Calendar:
        return Calendar.of(self.snapshot)

    def _claims(self, pool: NodePool) -> Iterator[NodeClaim]:
        claims = self.snapshot.all(NodeClaim).values()
        return (claim for claim in claims if claim.metadata.labels.get(NODE_POOL) == pool.name)

    def without_sold_out(self, snapshot: Snapshot, but: str = "") -> Snapshot:
        """Return the snapshot in which NodePools exclude the capacity types that are sold out."""
        pools = [
            pool.with_requirements(
                *pool.requirements, FlexibleRequirement(CAPACITY_TYPE, NOT_IN, each.capacity_types)
            )
            for name, each in self.sold_out.items()
            if name != but and (pool := snapshot.get(NodePool, name))
        ]
        return snapshot.with_objects(pools) if pools else snapshot

    @cached_property
    def failures(self) -> Mapping[str, Reason]:
        """Why the latest instances of a NodePool have not become nodes, by its name."""
        pools = self.snapshot.all(NodePool).items()
        return {name: found for name, pool in pools if (found := self._failure(pool))}

    def _failure(self, pool: NodePool) -> Reason | None:
        health = next((c for c in pool.status.conditions if c.type == REGISTRATION_HEALTHY), None)
        if health and health.status == "False" and not self._has_recovered(pool, health):
            never_joined = health.reason == REGISTRATION_FAILED
            return Why.NEVER_JOINED.of(pool=pool.name) if never_joined else _failed(pool, health)
        newest = max(self._claims(pool), key=_creation, default=None)
        if newest is None or newest.status.provider_id:
            return None
        launch = _condition(newest.status.conditions, _LAUNCHED)
        is_failing = launch.status != "True" and launch.reason not in ("", _NOT_TRIED)
        return _failed(pool, launch) if is_failing else None

    def _has_recovered(self, pool: NodePool, health: NodePoolCondition) -> bool:
        """Return whether the last launch that is decided has joined since the condition was set.

        Karpenter resets the condition only when three of the last four launches have worked.
        """
        decided = (c for c in self._claims(pool) if c.status.node_name or self.is_late(c))
        last = max(decided, key=_creation, default=None)
        since = health.last_transition_time
        return bool(last and since and last.status.node_name and _creation(last) > since)

    def is_late(self, claim: NodeClaim) -> bool:
        """Return whether a NodeClaim has taken so long that its node is not to be expected."""
        return (age_of(claim.metadata.creation_timestamp, self._calendar) or 0) > GIVE_UP_SECONDS

    def nominated_claim(self, key: str) -> str:
        """Return the name of the NodeClaim that Karpenter has last announced for a pod, or ""."""
        pod = self.snapshot.get(Pod, key)
        event = pod and latest_event(self.snapshot, pod, NOMINATED)
        return event.nominee if event else ""


def _error(refusal: Reported) -> str:
    phrase = refusal.phrase(Meaning.QUOTA) or refusal.phrase(Meaning.OUT_OF_STOCK)
    return phrase.text if phrase else ""


def _creation(claim: NodeClaim) -> str:
    return claim.metadata.creation_timestamp or ""


def _condition(conditions: tuple[Condition, ...], name: str) -> Condition:
    return next((each for each in conditions if each.type == name), Condition(name, ""))


def _failed(pool: NodePool, condition: Condition) -> Reason:
    error = condition.message or condition.reason.removeprefix("LaunchFailed")
    return Why.LAUNCHES_FAILED.of(pool=pool.name, error=error)
