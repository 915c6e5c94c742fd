"""One sync of Argo Rollouts' controller: the ReplicaSets that it scales, and the state after it.

Upstream: argo-rollouts rollout/{canary,bluegreen,replicaset,pause,sync}.go (v1.10.2).
Differences: analyses, experiments and step plugins succeed at once.
"""

from bisect import bisect_left
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.workloads.argo_rollout import BlueGreenStrategy
from kschedx.model.cluster.clock import Seconds
from kschedx.replay.simulate.controllers.argo_rollouts.counts import (
    canary_counts,
    enough_available,
    route_traffic,
    step_reached,
)
from kschedx.replay.simulate.controllers.argo_rollouts.state import SetSize, SyncState, UpdateState

_MAX_SYNCS: Final = 10_000
_LONGER_THAN_ANY_DELAY: Final = 2**32


def restarted(moment: SyncState) -> UpdateState:
    """Return the state in which an update begins after its template or its steps have changed.

    As upstream, a later template skips the preview if the unfinished update was past it.
    """
    new = moment.new
    skips = new.hash == moment.state.stable or (new.replicas > 0 and _in_rollback_window(moment))
    return replace(
        _unpaused(moment.state),
        current=new.hash,
        step=len(moment.item.canary.steps) if skips else 0,
        abort=False,
        promote_full=False,
    )


def _unpaused(state: UpdateState) -> UpdateState:
    return replace(state, paused_at=None, controller_pause=False)


def _newer_sets_until_stable(moment: SyncState) -> int:
    """Return by how many ReplicaSets the new one is older than the stable one; 0 if it is not."""
    stable = moment.stable
    return max(moment.sets.index(stable) - moment.sets.index(moment.new), 0) if stable else 0


def _in_rollback_window(moment: SyncState) -> bool:
    window = moment.item.spec.rollback_window
    return window is not None and 0 < _newer_sets_until_stable(moment) <= window.revisions


class Sync:
    """One sync of a Rollout.

    As upstream, all decisions rest on `moment`, even after a ReplicaSet has been scaled.
    """

    def __init__(
        self, moment: SyncState, deadlines: dict[str, Seconds], now: Seconds, *, goes_on: bool
    ) -> None:
        """Prepare a sync. Without `goes_on`, no pause or analysis ends."""
        self.moment = moment
        self.item = moment.item
        self.now = now
        self.goes_on = goes_on
        self.state = moment.state
        self.deadlines = deadlines
        """The time at which each ReplicaSet is scaled down, by hash. The sync updates it."""
        self.writes: list[tuple[str, int]] = []
        """The hash and the new size of each ReplicaSet that the sync scales, in order."""
        self.pause_ends: Seconds | None = None
        """The time at which the present pause ends by itself, if it does."""

    def run(self) -> None:
        blue_green = self.item.spec.strategy.blue_green
        if blue_green is None:
            self._canary()
        else:
            self._blue_green(blue_green)

    # Both strategies

    def _scale(self, size: SetSize, replicas: int) -> bool:
        if replicas == size.replicas:
            return False
        self.writes.append((size.hash, replicas))
        if replicas == 0 and not self._delays_abort:
            self.deadlines.pop(size.hash, None)
        return True

    @property
    def _delays_abort(self) -> bool:
        """Whether the update is aborted, and its new pods stay for a while."""
        moment = self.moment
        item = self.item
        stated = item.settings.abort_scale_down_delay_seconds is not None
        delays = not item.is_basic_canary and (stated or not item.canary.dynamic_stable_scale)
        return (
            moment.state.abort and moment.stable is not None and delays and moment.abort_delay > 0
        )

    def _keep_wanted_sets(self) -> None:
        self.deadlines.pop(self.state.stable, None)
        if not self._delays_abort:
            self.deadlines.pop(self.moment.new.hash, None)

    def _scale_new(self, replicas: int) -> bool:
        new = self.moment.new
        stable = self.moment.stable
        if stable is None or not self._delays_abort:
            return self._scale(new, replicas)
        if new.hash in self.deadlines:
            return self.deadlines[new.hash] <= self.now and self._scale(new, 0)
        if stable.available >= self.item.replicas:
            self.deadlines[new.hash] = self.now + self.moment.abort_delay
        return False

    def _gets_traffic(self, size: SetSize) -> bool:
        weights = self.moment.state.weights
        state = self.state
        routed = (weights.canary, weights.stable) if weights is not None else ()
        hashes = (state.canary_service, state.active_service, self.moment.state.active_service)
        return size.hash in (*hashes, *(each.pod_template_hash for each in routed))

    def _after_delay(self, size: SetSize, rank: int, waiting: int) -> int:
        """Return the size of an old ReplicaSet: `waiting` until its delay has passed, and then 0.

        `rank` is the number of newer ReplicaSets that wait too.
        """
        limit = self.item.settings.scale_down_delay_revision_limit
        if limit is not None and rank >= limit:
            return 0
        if size.hash in self.deadlines:
            return waiting if self.deadlines[size.hash] > self.now else 0
        if self.moment.scale_down_delay:
            self.deadlines[size.hash] = self.now + self.moment.scale_down_delay
        return size.replicas

    def _pause(self) -> None:
        if self.state.paused_at is None and not (self.state.controller_pause or self.state.abort):
            self.state = replace(self.state, paused_at=self.now, controller_pause=True)

    def _pause_is_over(self, seconds: int | None) -> bool:
        """Return whether a person has ended the pause, or its `seconds` have passed."""
        before = self.moment.state
        if before.paused_at is None:
            return before.controller_pause
        if seconds is None or not self.goes_on:
            return False
        self.pause_ends = before.paused_at + seconds
        return self.now >= self.pause_ends

    def _promote(self) -> None:
        self.state = replace(
            _unpaused(self.state),
            stable=self.moment.new.hash,
            step=len(self.item.canary.steps),
            abort=False,
            promote_full=False,
            past_preview=False,
        )

    # Canary

    def _canary(self) -> None:
        moment = self.moment
        step = self.moment.step
        self.state = route_traffic(moment)
        halted = self.item.paused
        if not halted and not self._scale_canary() and step is not None and step.pause is not None:
            self._pause()
        steps = len(self.item.canary.steps)
        if self.state.promote_full or _in_rollback_window(moment):
            self.state = replace(_unpaused(self.state), abort=False, step=steps)
        if self._canary_is_done():
            self._promote()
        elif self.state.abort:
            self.state = replace(_unpaused(self.state), step=0)
        elif not halted and self.state.step < steps and self._step_is_done():
            self.state = replace(_unpaused(self.state), step=self.state.step + 1)

    def _canary_is_done(self) -> bool:
        moment = self.moment
        replicas = self.item.replicas
        if moment.stable is None:
            return True
        ready = moment.new.available >= replicas or enough_available(moment, moment.new, replicas)
        at_end = moment.promoted or self.state.step >= len(self.item.canary.steps)
        return ready and at_end and not self.state.abort

    def _step_is_done(self) -> bool:
        step = self.moment.step
        assert step is not None
        if step.pause is not None:
            return self._pause_is_over(step.pause.seconds)
        if step.scales:
            return step_reached(self.moment, self.state.weights)
        return self.goes_on or not step.tests

    def _scale_canary(self) -> bool:
        """Scale the stable ReplicaSet, or else the new one, or else the older ones."""
        moment = self.moment
        stable = self.moment.stable
        self._keep_wanted_sets()
        if stable is not None and stable.hash != moment.new.hash:
            _, replicas = canary_counts(moment, moment.state.weights)
            if self._scale(stable, replicas):
                return True
        replicas, _ = canary_counts(moment, self.state.weights)
        return self._scale_new(replicas) or self._shrink_older()

    def _shrink_older(self) -> bool:
        moment = self.moment
        canary = self.item.canary
        for size in moment.older:
            self._scale(size, min(size.available, size.replicas))
        least = self.item.replicas - self.item.limits.max_unavailable
        spare = sum(size.available for size in moment.sets) - least
        if spare <= 0:
            return False
        rank = 0
        for before in reversed(moment.older):
            size = replace(before, replicas=min(before.available, before.replicas))
            if spare <= 0 or not size.replicas or (canary.routed and self._gets_traffic(size)):
                continue
            left = 0 if canary.routed else max(size.replicas - spare, 0)
            waits = moment.promoted or size.hash in self.deadlines
            if canary.routed and waits and not canary.dynamic_stable_scale:
                left = self._after_delay(size, rank, size.replicas)
                rank = rank + 1
            self._scale(size, left)
            spare -= size.replicas - left
        return bool(self.writes)

    # Blue-green

    def _blue_green(self, strategy: BlueGreenStrategy) -> None:
        moment = self.moment
        new = self.moment.new
        replicas = self.item.replicas
        delayed = self.deadlines.get(new.hash, self.now) > self.now
        back = moment.promoted or _in_rollback_window(moment)
        fast = (
            back or moment.state.promote_full or (delayed and _newer_sets_until_stable(moment) > 0)
        )
        count = self._blue_green_count(strategy)
        self._scale_blue_green(count)
        skips_pause = fast or self.state.active_service in ("", new.hash)
        automatic = strategy.auto_promotion_enabled is not False
        seconds = strategy.auto_promotion_seconds if automatic else None
        pause_over = self.state.past_preview or seconds == 0 or self._pause_is_over(seconds)
        if count == new.replicas == new.available and not self.item.paused:
            if skips_pause or pause_over or self.state.abort:
                self.state = replace(self.state, paused_at=None)
            else:
                self._pause()
            if count == replicas and (skips_pause or pause_over or self.state.abort):
                active = self.state.stable if self.state.abort else new.hash
                self.state = replace(self.state, active_service=active)
        switched = self.state.active_service in ("", new.hash) and (fast or not self.state.abort)
        if moment.stable is None or switched:
            self._promote()
        elif pause_over and strategy.preview_replica_count == new.available:
            self.state = replace(self.state, past_preview=True)
        if self.state.paused_at is None or self.state.abort:
            self.state = _unpaused(self.state)

    def _blue_green_count(self, strategy: BlueGreenStrategy) -> int:
        """Return the size of the new ReplicaSet: previewReplicaCount until the preview is over."""
        state = self.state
        preview = strategy.preview_replica_count
        others = {size.hash for size in self.moment.sets} - {self.moment.new.hash}
        resumed = state.past_preview and state.paused_at is None and not self.item.paused
        if preview is None or state.active_service not in others or state.promote_full or resumed:
            return self.item.replicas
        return preview

    def _scale_blue_green(self, count: int) -> None:
        moment = self.moment
        replicas = self.item.replicas
        self._keep_wanted_sets()
        if moment.stable is not None and moment.stable.hash != moment.new.hash:
            self._scale(moment.stable, replicas)
        self._scale_new(count)
        idle = (s for s in reversed(moment.older) if s.replicas and not self._gets_traffic(s))
        for rank, size in enumerate(idle):
            self._scale(size, self._after_delay(size, rank, replicas))


def peak_pods(start: SyncState) -> int:
    """Return the fewest pods that must fit at once for the rest of an update to complete."""
    most, _ = _play(start, None)
    least = min(start.item.replicas, most)
    return least + bisect_left(range(least, most), x=True, key=lambda room: _play(start, room)[1])


def _play(moment: SyncState, room: int | None) -> tuple[int, bool]:
    """Play an update with room for some pods, and return its most pods and whether it completes."""
    deadlines: dict[str, Seconds] = {}
    now = most = 0
    for _ in range(_MAX_SYNCS):
        most = max(most, sum(size.replicas for size in moment.sets))
        sync = Sync(moment, deadlines, now, goes_on=True)
        sync.run()
        sizes = {size.hash: size.replicas for size in moment.sets} | dict(sync.writes)
        sets = _started(moment.sets, sizes, room)
        new = next(size for size in sets if size.hash == moment.new.hash)
        after = SyncState(moment.item, replace(sync.state, paused_at=None), sets, new)
        if after == moment:
            if all(at <= now for at in deadlines.values()):
                break
            now += _LONGER_THAN_ANY_DELAY
        moment = after
    return most, moment.promoted and moment.new.available >= moment.item.replicas


def _started(
    sets: tuple[SetSize, ...], sizes: dict[str, int], room: int | None
) -> tuple[SetSize, ...]:
    """Return the ReplicaSets with their new sizes, after the pods that have room have started."""
    kept = {size.hash: min(size.available, sizes[size.hash]) for size in sets}
    free = max((sum(sizes.values()) if room is None else room) - sum(kept.values()), 0)
    result = []
    for name, replicas in sizes.items():
        more = min(replicas - kept[name], free)
        free -= more
        result.append(SetSize(name, replicas, kept[name] + more, replicas))
    return tuple(result)
