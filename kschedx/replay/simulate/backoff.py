"""The exponential backoff of controllers whose pods the API server refuses.

When a ResourceQuota refuses a pod, the controller tries again after a delay that doubles with each
failure, up to 1000 seconds. So a rollout can pause long after the quota has room again. This module
estimates when the next retry comes. Times are seconds since the start of the simulation.

Upstream: client-go util/workqueue/default_rate_limiters.go ItemExponentialFailureRateLimiter,
delaying_queue.go insert (v0.35.4); pkg/controller/replicaset/replica_set.go processNextWorkItem.
Differences: an attempt takes no time. A controller's own status updates trigger extra syncs after
each change; their number is estimated from recorded rollouts.
"""

from collections.abc import Callable, Iterator
from fractions import Fraction
from typing import Final

from kschedx.base.record import Record
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.retries import MAX_PAUSE_SECONDS
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner

_BASE_DELAY_SECONDS: Final = Fraction(5, 1000)
_SYNCS_PER_CHANGE: Final = 3
"""The estimated number of failed syncs of a real controller for each simulated one."""
_MIN_VARIED_DELAY_SECONDS: Final = 1
"""The shortest retry delay for which longer and shorter delays are simulated as well."""
_LONGER_DELAY_FACTOR: Final = 8
"""Multiplier for a controller's retry delay, to simulate a longer backoff than estimated.

The number of earlier failures is only an estimate. Each failure doubles the delay, so 8 stands for
three more failures.
"""


class _Backoff(Record):
    """The backoff state of one controller: its failure count and the time of its next retry."""

    failures: int = 0
    retry_at: Seconds = 0

    def after_failure(self, now: Seconds) -> _Backoff:
        """Return the backoff state after one more failure.

        If an earlier retry is already planned, its time is kept.
        """
        retry_at = now + self._next_delay
        if self.retry_at > now:
            retry_at = min(retry_at, self.retry_at)
        return _Backoff(self.failures + 1, retry_at)

    def at(self, now: Seconds) -> _Backoff:
        """Return the backoff at `now`, assuming that all earlier retries have failed."""
        backoff = self
        while backoff.retry_at < now:
            backoff = _Backoff(backoff.failures + 1, backoff.retry_at + backoff._next_delay)
        return backoff

    @property
    def _next_delay(self) -> Seconds:
        # 20 doublings already exceed the maximum, so a larger exponent would change nothing.
        doublings = min(self.failures, 20)
        return min(_BASE_DELAY_SECONDS * (1 << doublings), Fraction(MAX_PAUSE_SECONDS))


class BlockedControllers:
    """The controllers whose last sync ended in a refusal, and their backoff."""

    def __init__(self) -> None:
        self.reasons: dict[Owner, CreationRefusal] = {}
        """The latest refusal of each blocked controller."""
        self._refused: set[Owner] = set()
        """The controllers that were refused in their current sync."""
        self._backoffs: dict[Owner, _Backoff] = {}
        self._planned: set[Owner] = set()
        """The controllers whose next retry has already been planned."""

    def record_refusal(self, owner: Owner, refusal: CreationRefusal) -> bool:
        """Record a refusal for a controller.

        Returns whether the error differs from that controller's previous one.
        """
        previous = self.reasons.get(owner)
        self.reasons[owner] = refusal
        self._refused.add(owner)
        return previous is None or previous.message != refusal.message

    def finish_sync(self, owner: Owner, now: Seconds) -> None:
        """Increase a controller's backoff if its sync was refused, and reset it otherwise."""
        self._planned.discard(owner)
        if owner in self._refused:
            self._refused.remove(owner)
            previous = self._backoffs.get(owner)
            backoff = previous.at(now) if previous is not None else _Backoff()
            for _ in range(_SYNCS_PER_CHANGE):
                backoff = backoff.after_failure(now)
            self._backoffs[owner] = backoff
        elif owner in self.reasons:
            del self.reasons[owner], self._backoffs[owner]

    def skip_next_retry(self, owner: Owner) -> None:
        """Leave a controller out of `plan_retries` until its next sync."""
        self._planned.add(owner)

    def plan_retries(
        self, namespace: str, now: Seconds, choose: Callable[[int], int]
    ) -> Iterator[tuple[Owner, Seconds]]:
        """Yield (controller, time of next retry) for each blocked controller in a namespace.

        Controllers whose retry is already planned are skipped. The real delay is uncertain, because
        it doubles with each failure and the number of failures is an estimate. `choose` therefore
        picks one of three delays: the estimate, a longer one, or a short one. The short one stands
        for an unrelated event that triggers a sync.
        """
        for owner, backoff in self._backoffs.items():
            if owner.namespace == namespace and owner not in self._planned:
                self._planned.add(owner)
                delay = backoff.at(now).retry_at - now
                if delay >= _MIN_VARIED_DELAY_SECONDS:
                    possible_delays = (
                        delay,
                        _LONGER_DELAY_FACTOR * delay,
                        _MIN_VARIED_DELAY_SECONDS,
                    )
                    delay = possible_delays[choose(3)]
                yield owner, now + min(delay, MAX_PAUSE_SECONDS)
