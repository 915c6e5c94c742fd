"""Decides what one sync of the Argo Rollouts controller does, for a canary or a blue-green update.

A `Sync` gets `observed`, the Rollout with the pod counts of its ReplicaSets. It works out which
ReplicaSets to scale, and the next state of the update, but changes no cluster itself. The *new*
ReplicaSet has the Rollout's template, and the *stable* one runs the last version that was fully
rolled out. `peak_pods` repeats such syncs to tell how much room an update needs.

The update `is_promoted` once the new ReplicaSet is the stable one, and `older_replica_sets` are all
other ReplicaSets. In the state, `active_service_hash` is the hash of the ReplicaSet that the active
Service selects, or "" if there is none yet. `promote_full` means that a person has skipped all
steps.

Upstream: argo-rollouts rollout/{canary,bluegreen,replicaset,pause,sync}.go (v1.10.2).
Differences: analyses, experiments and step plugins succeed at once.
"""

from bisect import bisect_left
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.workloads.argo_rollout import BlueGreenStrategy
from kschedx.model.cluster.clock import Seconds
from kschedx.replay.simulate.controllers.argo_rollouts.counts import (
    canary_counts,
    has_enough_available,
    is_step_reached,
    route_traffic,
)
from kschedx.replay.simulate.controllers.argo_rollouts.state import (
    ObservedRollout,
    ReplicaSetCounts,
    UpdateState,
)

_MAX_SYNCS: Final = 10_000
"""The limit for the syncs with which `peak_pods` plays one update through."""
_LONGER_THAN_ANY_DELAY: Final = 2**32
"""A number of seconds above any scale-down delay, which is a 32-bit integer."""


def state_of_new_update(observed: ObservedRollout) -> UpdateState:
    """Return the state in which an update begins after its template or its steps have changed.

    As in Argo Rollouts, `past_preview` is not reset. So if an unfinished blue-green update was past
    its preview, the update to the next template skips the preview.
    """
    new = observed.new_replica_set
    # A return to the stable version, or to a recent one that still has pods, needs no steps.
    skips_steps = new.hash == observed.state.stable_hash or (
        new.replicas > 0 and _in_rollback_window(observed)
    )
    return replace(
        _unpaused(observed.state),
        current_hash=new.hash,
        step_index=len(observed.item.canary.steps) if skips_steps else 0,
        abort=False,
        promote_full=False,
    )


def _unpaused(state: UpdateState) -> UpdateState:
    return replace(state, paused_at=None, controller_pause=False)


def _rollback_distance(observed: ObservedRollout) -> int:
    """Return how many ReplicaSets before the stable one the "new" one was created.

    That is above 0 only if the Rollout has returned to an earlier template.
    """
    stable = observed.stable_replica_set
    if stable is None:
        return 0
    return max(
        observed.replica_sets.index(stable) - observed.replica_sets.index(observed.new_replica_set),
        0,
    )


def _in_rollback_window(observed: ObservedRollout) -> bool:
    """Whether the update is a rollback that `spec.rollbackWindow` lets skip steps and pauses."""
    window = observed.item.spec.rollback_window
    return window is not None and 0 < _rollback_distance(observed) <= window.revisions


class Sync:
    """One sync of a Rollout. After `run`, the results are in `writes`, `state` and `pause_ends`.

    As in Argo Rollouts, all decisions rest on the pod counts in `observed`, even after the sync has
    scaled a ReplicaSet.
    """

    def __init__(
        self,
        observed: ObservedRollout,
        deadlines: dict[str, Seconds],
        now: Seconds,
        *,
        goes_on: bool,
    ) -> None:
        """Prepare a sync.

        `goes_on` says whether the update may proceed by itself. If it is False, no timed pause and
        no analysis ends.
        """
        self.observed = observed
        self.item = observed.item
        self.now = now
        self.goes_on = goes_on
        self.state = observed.state
        """The state of the update, which the sync advances. `observed.state` stays as it was."""
        self.deadlines = deadlines
        """The time at which each ReplicaSet is scaled down, by hash. The sync updates it."""
        self.writes: list[tuple[str, int]] = []
        """The hash and the new size of each ReplicaSet that the sync scales, in order."""
        self.pause_ends: Seconds | None = None
        """The time at which the present pause ends by itself, if it does."""

    def run(self) -> None:
        blue_green = self.item.spec.strategy.blue_green
        if blue_green is None:
            self._sync_canary()
        else:
            self._sync_blue_green(blue_green)

    # Both strategies

    def _scale(self, replica_set: ReplicaSetCounts, replicas: int) -> bool:
        """Plan to scale a ReplicaSet to `replicas`, and return whether that is a change."""
        if replicas == replica_set.replicas:
            return False
        self.writes.append((replica_set.hash, replicas))
        if replicas == 0 and not self._delays_abort:
            self.deadlines.pop(replica_set.hash, None)
        return True

    @property
    def _delays_abort(self) -> bool:
        """Whether the update is aborted, and its new pods stay for abortScaleDownDelaySeconds."""
        observed = self.observed
        item = self.item
        if not observed.state.abort or observed.stable_replica_set is None:
            return False
        # A basic canary has no such delay. With dynamicStableScale, it has to be set explicitly.
        is_configured = item.strategy_settings.abort_scale_down_delay_seconds is not None
        has_delay = not item.is_basic_canary and (
            is_configured or not item.canary.dynamic_stable_scale
        )
        return has_delay and observed.abort_delay_seconds > 0

    def _keep_wanted_sets(self) -> None:
        """Cancel any planned scale-down of the stable ReplicaSet, and of a wanted new one."""
        self.deadlines.pop(self.state.stable_hash, None)
        if not self._delays_abort:
            self.deadlines.pop(self.observed.new_replica_set.hash, None)

    def _scale_new(self, replicas: int) -> bool:
        """Scale the new ReplicaSet to `replicas`, and return whether it was scaled.

        After an abort with a delay, it keeps its size until its deadline, and then goes to 0.
        """
        new = self.observed.new_replica_set
        stable = self.observed.stable_replica_set
        if stable is None or not self._delays_abort:
            return self._scale(new, replicas)
        if new.hash in self.deadlines:
            is_due = self.deadlines[new.hash] <= self.now
            return is_due and self._scale(new, 0)
        # The delay begins only when the stable ReplicaSet is fully available.
        if stable.available >= self.item.replicas:
            self.deadlines[new.hash] = self.now + self.observed.abort_delay_seconds
        return False

    def _gets_traffic(self, replica_set: ReplicaSetCounts) -> bool:
        """Whether a Service or the router points to this ReplicaSet."""
        before = self.observed.state
        hashes = [
            self.state.canary_service_hash,
            self.state.active_service_hash,
            before.active_service_hash,
        ]
        if before.weights is not None:
            hashes.append(before.weights.canary.pod_template_hash)
            hashes.append(before.weights.stable.pod_template_hash)
        return replica_set.hash in hashes

    def _size_with_delay(
        self, replica_set: ReplicaSetCounts, newer_waiting: int, size_meanwhile: int
    ) -> int:
        """Return the next size of an old ReplicaSet to which scaleDownDelaySeconds applies.

        The first call starts the delay and keeps the size. Later calls return `size_meanwhile`, and
        0 once the delay is over. `newer_waiting` is the number of newer ReplicaSets that wait too,
        which scaleDownDelayRevisionLimit may limit.
        """
        limit = self.item.strategy_settings.scale_down_delay_revision_limit
        if limit is not None and newer_waiting >= limit:
            return 0
        if replica_set.hash in self.deadlines:
            return size_meanwhile if self.deadlines[replica_set.hash] > self.now else 0
        if self.observed.scale_down_delay:  # with a delay of 0, it is never scaled down
            self.deadlines[replica_set.hash] = self.now + self.observed.scale_down_delay
        return replica_set.replicas

    def _pause(self) -> None:
        """Begin a pause, unless one has begun already or the update is aborted."""
        if self.state.paused_at is None and not (self.state.controller_pause or self.state.abort):
            self.state = replace(self.state, paused_at=self.now, controller_pause=True)

    def _pause_is_over(self, seconds: int | None) -> bool:
        """Return whether a person has ended the pause, or its `seconds` have passed.

        `seconds` is None for a pause without a duration. For a timed pause, this sets `pause_ends`.
        """
        before = self.observed.state
        if before.paused_at is None:
            return before.controller_pause  # if it is still set, a person has ended the pause
        if seconds is None or not self.goes_on:
            return False
        self.pause_ends = before.paused_at + seconds
        return self.now >= self.pause_ends

    def _promote(self) -> None:
        """Complete the update, which makes the new ReplicaSet the stable one."""
        self.state = replace(
            _unpaused(self.state),
            stable_hash=self.observed.new_replica_set.hash,
            step_index=len(self.item.canary.steps),
            abort=False,
            promote_full=False,
            past_preview=False,
        )

    # Canary

    def _sync_canary(self) -> None:
        """Route the traffic, scale the ReplicaSets, and go to the next step if this one is done."""
        observed = self.observed
        step = observed.step
        self.state = route_traffic(observed)
        paused_by_user = self.item.paused
        if not paused_by_user:
            has_scaled = self._scale_canary()
            # A pause step begins only when there is nothing left to scale.
            if not has_scaled and step is not None and step.pause is not None:
                self._pause()
        step_count = len(self.item.canary.steps)
        if self.state.promote_full or _in_rollback_window(observed):
            self.state = replace(_unpaused(self.state), abort=False, step_index=step_count)
        if self._canary_is_done():
            self._promote()
        elif self.state.abort:
            self.state = replace(_unpaused(self.state), step_index=0)
        elif not paused_by_user and self.state.step_index < step_count and self._step_is_done():
            self.state = replace(_unpaused(self.state), step_index=self.state.step_index + 1)

    def _canary_is_done(self) -> bool:
        observed = self.observed
        replicas = self.item.replicas
        if observed.stable_replica_set is None:
            return True  # the first version of a Rollout takes no steps
        has_all_pods = observed.new_replica_set.available >= replicas or has_enough_available(
            observed, observed.new_replica_set, replicas
        )
        has_no_step_left = observed.is_promoted or self.state.step_index >= len(
            self.item.canary.steps
        )
        return has_all_pods and has_no_step_left and not self.state.abort

    def _step_is_done(self) -> bool:
        step = self.observed.step
        assert step is not None
        if step.pause is not None:
            return self._pause_is_over(step.pause.seconds)
        if step.changes_scale:
            return is_step_reached(self.observed, self.state.weights)
        # An analysis, experiment or plugin is assumed to succeed at once, if the update goes on.
        return self.goes_on or not step.waits_for_result

    def _scale_canary(self) -> bool:
        """Scale the stable ReplicaSet, or else the new one, or else the older ones.

        Return whether any was scaled.
        """
        observed = self.observed
        stable = self.observed.stable_replica_set
        self._keep_wanted_sets()
        if stable is not None and stable.hash != observed.new_replica_set.hash:
            _, replicas = canary_counts(observed, observed.state.weights)
            if self._scale(stable, replicas):
                return True
        replicas, _ = canary_counts(observed, self.state.weights)
        return self._scale_new(replicas) or self._shrink_older()

    def _shrink_older(self) -> bool:
        """Scale down the ReplicaSets that are neither new nor stable.

        Return True if pods are available above the minimum and the sync has scaled anything.
        """
        observed = self.observed
        canary = self.item.canary
        # Their unavailable pods go first, since that costs no availability.
        for replica_set in observed.older_replica_sets:
            self._scale(replica_set, min(replica_set.available, replica_set.replicas))
        min_available = self.item.replicas - self.item.rollout_limits.max_unavailable
        spare = sum(replica_set.available for replica_set in observed.replica_sets) - min_available
        if spare <= 0:
            return False

        waiting_sets = 0
        for untrimmed in reversed(observed.older_replica_sets):  # the newest first
            replica_set = replace(untrimmed, replicas=min(untrimmed.available, untrimmed.replicas))
            if (
                spare <= 0
                or not replica_set.replicas
                or (canary.has_traffic_routing and self._gets_traffic(replica_set))
            ):
                continue
            # With a router, a ReplicaSet without traffic can lose all its pods at once.
            new_size = 0 if canary.has_traffic_routing else max(replica_set.replicas - spare, 0)
            may_be_delayed = observed.is_promoted or replica_set.hash in self.deadlines
            if canary.has_traffic_routing and may_be_delayed and not canary.dynamic_stable_scale:
                new_size = self._size_with_delay(replica_set, waiting_sets, replica_set.replicas)
                waiting_sets += 1
            self._scale(replica_set, new_size)
            spare -= replica_set.replicas - new_size
        return bool(self.writes)

    # Blue-green

    def _sync_blue_green(self, strategy: BlueGreenStrategy) -> None:
        """Scale the ReplicaSets, pause before the switch, and then switch the active Service."""
        observed = self.observed
        new = observed.new_replica_set
        is_fast_tracked = self._is_fast_tracked()
        count = self._blue_green_count(strategy)
        self._scale_blue_green(count)

        # The pause before the switch lasts autoPromotionSeconds, or else until a person ends it.
        skips_pause = is_fast_tracked or self.state.active_service_hash in ("", new.hash)
        promotes_itself = strategy.auto_promotion_enabled is not False
        pause_seconds = strategy.auto_promotion_seconds if promotes_itself else None
        pause_is_over = (
            self.state.past_preview or pause_seconds == 0 or self._pause_is_over(pause_seconds)
        )

        new_pods_are_available = count == new.replicas == new.available
        if new_pods_are_available and not self.item.paused:
            if skips_pause or pause_is_over or self.state.abort:
                self.state = replace(self.state, paused_at=None)
                if count == self.item.replicas:  # a smaller preview gets no traffic
                    active_hash = self.state.stable_hash if self.state.abort else new.hash
                    self.state = replace(self.state, active_service_hash=active_hash)
            else:
                self._pause()

        has_switched = self.state.active_service_hash in ("", new.hash)
        if observed.stable_replica_set is None or (
            has_switched and (is_fast_tracked or not self.state.abort)
        ):
            self._promote()
        elif pause_is_over and strategy.preview_replica_count == new.available:
            self.state = replace(self.state, past_preview=True)
        if self.state.paused_at is None or self.state.abort:
            self.state = _unpaused(self.state)

    def _is_fast_tracked(self) -> bool:
        """Whether a blue-green update needs no pause: it is a rollback, or is fully promoted."""
        observed = self.observed
        if observed.is_promoted or _in_rollback_window(observed) or observed.state.promote_full:
            return True
        # A rollback to a ReplicaSet whose pods still wait for their scale-down needs none either.
        awaits_scale_down = self.deadlines.get(observed.new_replica_set.hash, self.now) > self.now
        return awaits_scale_down and _rollback_distance(observed) > 0

    def _blue_green_count(self, strategy: BlueGreenStrategy) -> int:
        """Return the size of the new ReplicaSet: previewReplicaCount until the preview is over."""
        state = self.state
        preview_count = strategy.preview_replica_count
        other_hashes = {replica_set.hash for replica_set in self.observed.replica_sets} - {
            self.observed.new_replica_set.hash
        }
        other_is_active = state.active_service_hash in other_hashes
        has_resumed = state.past_preview and state.paused_at is None and not self.item.paused
        if preview_count is None or not other_is_active or state.promote_full or has_resumed:
            return self.item.replicas
        return preview_count

    def _scale_blue_green(self, new_count: int) -> None:
        """Keep the stable ReplicaSet full, scale the new one, and retire the older ones."""
        observed = self.observed
        replicas = self.item.replicas
        self._keep_wanted_sets()
        if (
            observed.stable_replica_set is not None
            and observed.stable_replica_set.hash != observed.new_replica_set.hash
        ):
            self._scale(observed.stable_replica_set, replicas)
        self._scale_new(new_count)
        newest_first = reversed(observed.older_replica_sets)
        idle = (
            replica_set
            for replica_set in newest_first
            if replica_set.replicas and not self._gets_traffic(replica_set)
        )
        for newer_waiting, replica_set in enumerate(idle):
            self._scale(replica_set, self._size_with_delay(replica_set, newer_waiting, replicas))


class _PlayedUpdate(NamedTuple):
    """The result of playing an update through with pod counts alone."""

    most_pods: int
    """The highest total of replicas that the ReplicaSets have at any time."""
    completes: bool


def peak_pods(start: ObservedRollout) -> int:
    """Return the fewest pods that must fit at once for the rest of an update to complete."""
    # An update may complete although some pods that it asks for stay Pending for a while. So this
    # is a binary search between the Rollout's replicas and what it uses with unlimited room.
    most = _play_update(start, room=None).most_pods
    least = min(start.item.replicas, most)

    def completes_with(room: int) -> bool:
        return _play_update(start, room).completes

    return least + bisect_left(range(least, most), x=True, key=completes_with)


def _play_update(observed: ObservedRollout, room: int | None) -> _PlayedUpdate:
    """Sync until nothing changes, in a cluster with room for `room` pods; None is no limit.

    A pod that has room is available at once, and each pause is ended at once.
    """
    deadlines: dict[str, Seconds] = {}
    now = 0
    most_pods = 0
    for _ in range(_MAX_SYNCS):
        most_pods = max(
            most_pods, sum(replica_set.replicas for replica_set in observed.replica_sets)
        )
        sync = Sync(observed, deadlines, now, goes_on=True)
        sync.run()
        sizes = {
            replica_set.hash: replica_set.replicas for replica_set in observed.replica_sets
        } | dict(sync.writes)
        sets = _start_pods(observed.replica_sets, sizes, room)
        new = next(
            replica_set for replica_set in sets if replica_set.hash == observed.new_replica_set.hash
        )
        after = ObservedRollout(observed.item, replace(sync.state, paused_at=None), sets, new)
        if after == observed:
            # Only a planned scale-down can still change anything, so skip to after it.
            if all(deadline <= now for deadline in deadlines.values()):
                break
            now += _LONGER_THAN_ANY_DELAY
        observed = after
    completes = (
        observed.is_promoted and observed.new_replica_set.available >= observed.item.replicas
    )
    return _PlayedUpdate(most_pods, completes)


def _start_pods(
    sets: tuple[ReplicaSetCounts, ...], sizes: dict[str, int], room: int | None
) -> tuple[ReplicaSetCounts, ...]:
    """Return the ReplicaSets with their new `sizes`, after the pods that have room have started."""
    running = {
        replica_set.hash: min(replica_set.available, sizes[replica_set.hash])
        for replica_set in sets
    }
    capacity = sum(sizes.values()) if room is None else room
    free = max(capacity - sum(running.values()), 0)
    new_sets = []
    for set_hash, replicas in sizes.items():
        started = min(replicas - running[set_hash], free)
        free -= started
        available = running[set_hash] + started
        new_sets.append(ReplicaSetCounts(set_hash, replicas, available, existing=replicas))
    return tuple(new_sets)
