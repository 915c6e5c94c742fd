"""Runs an Argo Rollout in a simulated cluster, to predict whether its update completes.

The decisions of each sync are made in `sync.py`. This controller reads the Rollout and its
ReplicaSets from the `World` (the state of the simulation) into a record called `observed`, and
applies the result. It also handles the progress deadline, `restartAt` and `workloadRef`. A
ReplicaSet is named by the hash of its template, and the *stable* one runs the last version that was
fully rolled out. A Rollout is *under test* if the simulation is about a change that affects it.

In an `UpdateState`, `stable_hash` and `current_hash` are the hashes of the stable and the newest
ReplicaSet. An update `is_promoted` once the new ReplicaSet has become the stable one.

Upstream: argo-rollouts rollout/{controller,sync,restart}.go, utils/conditions (v1.10.2).
Differences: a person promotes at once. A Rollout that is not under test stays in its pause.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.argo_rollout import (
    SCALE_DOWN_DEADLINE,
    ArgoRollout,
    BlueGreenStatus,
    CanaryStatus,
    PauseCondition,
    TrafficWeights,
    WeightDestination,
)
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import ROLLOUT_HASH_LABEL, Scalable
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.argo_rollouts.state import (
    ObservedRollout,
    ReplicaSetCounts,
    UpdateState,
)
from kschedx.replay.simulate.controllers.argo_rollouts.sync import (
    Sync,
    peak_pods,
    state_of_new_update,
)
from kschedx.replay.simulate.controllers.argo_rollouts.templates import (
    comparable_template,
    replica_set_template,
)
from kschedx.replay.simulate.controllers.controller import Controller, resync_when_available
from kschedx.replay.simulate.controllers.facts import Basis, StrategyStep
from kschedx.replay.simulate.controllers.replicaset import create_replica_set, replica_sets_by_age
from kschedx.replay.simulate.controllers.templates import template_hash
from kschedx.replay.simulate.events import RESYNC
from kschedx.replay.simulate.eviction import EvictionApi, EvictionResponse
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_DEFAULT_DEADLINE_SECONDS: Final = 600
"""Argo Rollouts' default for progressDeadlineSeconds."""


def _hash_of(replica_set: ReplicaSet) -> str:
    return replica_set.metadata.labels.get(ROLLOUT_HASH_LABEL) or replica_set.name


def _images(item: Scalable) -> list[str]:
    return [container.image for container in item.template.spec.containers]


class ArgoRolloutController(Controller[ArgoRollout]):
    """Takes a Rollout through its canary steps or its blue-green switch."""

    model_basis = Basis.COMPARED

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        original = world.initial.store.workloads.get(owner)
        self._original = original if isinstance(original, ArgoRollout) else None
        """The Rollout at the start of the simulation; None if the simulation has created it."""
        self._last_synced = self._original or self.item
        """The version of the Rollout that the last sync has seen."""
        self._hashes: list[tuple[PodTemplate, str]] = []
        """The templates that the Rollout has had, each with the hash of its ReplicaSet."""
        self.state = self._read_state()
        """How far the update has come."""
        self._is_first_revision = not self.state.stable_hash
        self._deadlines: dict[str, Seconds] = {}
        """The time at which each ReplicaSet is due to be scaled down, by hash."""
        for replica_set in replica_sets_by_age(world, owner):
            deadline = self._to_seconds(replica_set.metadata.annotations.get(SCALE_DOWN_DEADLINE))
            if deadline is not None:
                self._deadlines[_hash_of(replica_set)] = deadline
        self._update_start: ObservedRollout | None = None
        """What the first simulated sync of the present update has observed."""
        self._last_counts = (0, 0, 0)
        """The numbers of new, old and available pods at the last sync, which show any progress."""
        self._progress_at = world.now
        """The time of the last progress, from which the progress deadline counts."""
        self._wake_times: set[Seconds] = set()
        """The times for which a sync has been planned."""
        self._evictions = EvictionApi(world)
        self._restart_at: str | None = None
        """The value of `spec.restartAt` that is being carried out; None if there is none."""
        self._pods_to_restart: frozenset[str] = frozenset()
        """The uids of the pods that this restart replaces, or the keys of those without a uid."""
        self.promotes = True
        """Whether a person is assumed to end each pause that has no duration."""
        self.timed_out = False
        """Whether the update has made no progress for progressDeadlineSeconds."""

    # Reading the Rollout and its ReplicaSets

    def _to_seconds(self, timestamp: str | None) -> int | None:
        """Convert a timestamp to the time of the simulation; None if there is no valid one."""
        return self.world.initial.calendar.seconds_from_start(timestamp)

    def _read_state(self) -> UpdateState:
        """Return the state of the update at the start of the simulation.

        It comes from the Rollout's status. What the status lacks is inferred from the ReplicaSets.
        """
        item = self._original
        sets = replica_sets_by_age(self.world, self.owner)
        if item is None:
            return UpdateState()
        status = item.status
        snapshot = self.world.snapshot
        stable = status.stable_rs or next((_hash_of(rs) for rs in sets if rs.replicas), "")
        if not sets and (stable or not snapshot.was_read(ReplicaSet, item.namespace)):
            self.world.not_checked[str(self.owner)] = Unknown.REPLICA_SETS_NOT_READ.of()
        current = status.current_pod_hash or self._find_hash(item.template, stable) or stable

        # If the status is up to date, it proves which ReplicaSet has the Rollout's template, even
        # if a webhook has changed that ReplicaSet. It proves nothing if the template comes from
        # another workload, or if the user has edited the objects with --with or --without.
        status_is_current = str(status.observed_generation) == str(item.metadata.generation)
        images_match = any(_hash_of(rs) == current and _images(rs) == _images(item) for rs in sets)
        may_differ = item.template_source is not None or snapshot.has_what_if_changes
        if status_is_current and images_match and not may_differ:
            self._hashes.append((item.template, current))

        step_count = len(item.canary.steps)
        reported_step = min(max(status.current_step_index or 0, 0), step_count)
        weights = status.canary.weights
        if weights is None and item.canary.has_traffic_routing and stable:
            # The status has no weights yet, so all traffic goes to the stable pods.
            to_stable = WeightDestination(item.canary.max_weight, stable)
            weights = TrafficWeights(WeightDestination(0, stable), to_stable)
        pause_starts = (
            self._to_seconds(pause.start_time) or 0 for pause in status.pause_conditions
        )
        return UpdateState(
            stable_hash=stable,
            current_hash=current,
            step_index=step_count if current == stable else reported_step,
            abort=status.abort,
            promote_full=status.promote_full,
            paused_at=min(pause_starts, default=None),
            controller_pause=status.controller_pause or bool(status.pause_conditions),
            weights=weights,
            canary_service_hash=weights.canary.pod_template_hash if weights is not None else "",
            active_service_hash=status.blue_green.active_selector or stable,
            past_preview=status.blue_green.scale_up_preview_check_point,
        )

    def _find_hash(self, template: PodTemplate, *preferred: str) -> str:
        """Return the hash of the ReplicaSet that has this template; empty if there is none.

        Several may match, because kschedx does not read every field. Then the first matching hash
        in `preferred` is returned, or else that of the oldest ReplicaSet.
        """
        item = self.item
        wanted = comparable_template(template, item)
        sets = replica_sets_by_age(self.world, self.owner)
        matching = [_hash_of(rs) for rs in sets if comparable_template(rs.template, item) == wanted]
        for set_hash in preferred:
            if set_hash in matching:
                return set_hash
        return matching[0] if matching else ""

    def _hash_for(self, template: PodTemplate) -> str:
        """Return the hash of the template's ReplicaSet, or the hash that a new one will get."""
        set_hash = next((known_hash for known, known_hash in self._hashes if known == template), "")
        if not set_hash:
            existing_hash = self._find_hash(
                template, self.state.current_hash, self.state.stable_hash
            )
            # A new hash is reversed, so that it differs from that of a Deployment with the same
            # template, to which `workloadRef` may point.
            set_hash = existing_hash or template_hash(template)[::-1]
            self._hashes.append((template, set_hash))
        return set_hash

    def _observe(self) -> ObservedRollout | None:
        """Return the Rollout with the pod counts of its ReplicaSets.

        Return None if no ReplicaSet has the Rollout's template yet.
        """
        item = self.item
        world = self.world
        replica_sets = []
        for replica_set in replica_sets_by_age(world, self.owner):
            active = world.store.active_pods_of(Owner.of(replica_set))
            available = sum(live.available(item.min_ready_seconds, world.now) for live in active)
            replica_sets.append(
                ReplicaSetCounts(
                    _hash_of(replica_set), replica_set.replicas, available, len(active)
                )
            )
        new_hash = self._hash_for(item.template)
        new = next(
            (replica_set for replica_set in replica_sets if replica_set.hash == new_hash), None
        )
        return None if new is None else ObservedRollout(item, self.state, tuple(replica_sets), new)

    # Syncing

    @property
    def _under_test(self) -> bool:
        return bool(self.world.changes) and self.owner in self.world.watched

    @property
    def _pods(self) -> list[LivePod]:
        return self.world.store.pods_of_workload(self.owner)

    def sync(self) -> None:
        """Sync once, and queue another sync if that has changed anything."""
        world = self.world
        item = self.item
        if item.not_simulated_reason and self._under_test:
            world.not_checked[str(self.owner)] = item.not_simulated_reason
        if item.not_simulated_reason or item.metadata.deletion_timestamp is not None:
            return
        if str(self.owner) in world.not_checked:
            return  # the result is unknown already, as when its ReplicaSets were not read
        observed = self._follow_spec()
        if observed is None:
            return
        # An update that is due to be aborted stays as it is. The caller first reads where it is
        # stuck, and then calls `abort`.
        if self.abort_after_seconds is None:
            self._take_step(observed)

    def _take_step(self, observed: ObservedRollout) -> None:
        """Let `Sync` decide, apply its decisions, and plan the next sync."""
        world = self.world
        sync = Sync(observed, self._deadlines, world.now, goes_on=self._under_test)
        sync.run()
        self.state = sync.state
        sets_by_hash = {_hash_of(rs): rs for rs in replica_sets_by_age(world, self.owner)}
        for set_hash, replicas in sync.writes:
            world.set_workload(sets_by_hash[set_hash].with_replicas(replicas))
        if self._under_test:
            self._restart_pods(observed)
            self._scale_referenced_workload(observed)
            self._watch_progress(observed)
        if sync.writes or self.state != observed.state:
            self._write_status()
            world.dirty[self.owner] = None  # ask for another sync
        elif self._under_test and self.promotes and sync.pause_ends is None:
            self._promote_at_rest()
        for due_at in (sync.pause_ends, *self._deadlines.values()):
            self._wake_at(due_at)
        resync_when_available(world, self.owner, observed.item.min_ready_seconds, self._pods)

    def _follow_spec(self) -> ObservedRollout | None:
        """Begin a new update if the template or the steps have changed, and observe the Rollout.

        Return None if a quota refuses the ReplicaSet for the template.
        """
        item = self.item
        previous = self._last_synced
        new_hash = self._hash_for(item.template)
        self._last_synced = item
        has_new_template = new_hash != self.state.current_hash
        has_new_steps = item.canary.steps != previous.canary.steps
        observed = self._observe()
        if has_new_template or observed is None:
            self._write_template(new_hash)
            observed = self._observe()
        # With `workloadRef`, a change of the template is really one of the referenced workload.
        source = self._referenced_workload
        if source is not None and item.template != previous.template:
            self.world.set_workload(source.with_template(item.template))
        if observed is None:
            return None

        if has_new_template or has_new_steps:
            self.state = state_of_new_update(observed)
            self._update_start = None
            self._progress_at = self.world.now
            self.timed_out = False
        elif observed.is_promoted:
            self.state = replace(self.state, abort=False)  # there is no update left to abort
        observed = replace(observed, state=self.state)
        if self._update_start is None:
            self._update_start = observed
        return observed

    def _write_template(self, new_hash: str) -> None:
        """Create the new ReplicaSet. If it exists, point its anti-affinity at the stable pods."""
        world = self.world
        template = replica_set_template(self.item, new_hash, self.state.stable_hash)
        sets = replica_sets_by_age(world, self.owner)
        existing = next((rs for rs in sets if _hash_of(rs) == new_hash), None)
        if existing is None:
            create_replica_set(world, self.item, template, size=0, set_annotations={})
        else:
            spec = replace(existing.template.spec, affinity=template.spec.affinity)
            world.set_workload(existing.with_template(replace(existing.template, spec=spec)))

    def _write_status(self) -> None:
        """Store the state in the Rollout, from which a later simulation may start."""
        item = self.item
        state = self.state
        status = replace(
            item.status,
            stable_rs=state.stable_hash,
            current_pod_hash=state.current_hash,
            current_step_index=state.step_index,
            abort=state.abort,
            controller_pause=state.controller_pause,
            pause_conditions=() if state.paused_at is None else (PauseCondition(),),
            canary=CanaryStatus(state.weights),
            blue_green=BlueGreenStatus(state.active_service_hash, state.past_preview),
        )
        self.world.set_workload(replace(item, status=status))

    def _wake_at(self, at: Seconds | None) -> None:
        """Plan a sync for the time `at`, unless that is None, not in the future, or planned."""
        if at is not None and at > self.world.now and at not in self._wake_times:
            self._wake_times.add(at)
            self.world.event_queue.add(at, RESYNC, self.owner)

    def _promote_at_rest(self) -> None:
        """End a pause that waits for a person, once the old pods that are due to stop are gone."""
        stopping = any(live.terminating and not live.cannot_start_or_stop for live in self._pods)
        if self.state.paused_at is not None and not stopping and not self.item.paused:
            self.promote()

    def promote(self) -> None:
        """End the present pause, as `kubectl argo rollouts promote` does."""
        self.state = replace(self.state, paused_at=None)
        self.world.dirty[self.owner] = None

    def abort(self) -> None:
        self.state = replace(self.state, abort=True)
        self.world.dirty[self.owner] = None

    @property
    def _may_abort(self) -> bool:
        """Whether an update is under way that progressDeadlineAbort would abort on a timeout."""
        updating = not self.state.abort and self.state.stable_hash != self.state.current_hash
        return updating and self.item.spec.progress_deadline_abort

    @property
    def abort_after_seconds(self) -> int | None:
        return self._deadline_seconds if self.timed_out and self._may_abort else None

    @property
    def _deadline_seconds(self) -> int:
        return self.item.spec.progress_deadline_seconds or _DEFAULT_DEADLINE_SECONDS

    def _watch_progress(self, observed: ObservedRollout) -> None:
        """Set `timed_out` if the update has made no progress until its deadline.

        Upstream: RolloutProgressing, RolloutTimedOut.
        """
        item = self.item
        state = self.state
        before = observed.state
        now = self.world.now
        is_blue_green = item.spec.strategy.blue_green is not None
        # In blue-green, only the pods behind the active Service count as available.
        serving = [
            replica_set
            for replica_set in observed.replica_sets
            if not is_blue_green or replica_set.hash == state.active_service_hash
        ]
        available = sum(replica_set.available for replica_set in serving)
        new_pods = observed.new_replica_set.existing
        old_pods = sum(replica_set.existing for replica_set in observed.replica_sets) - new_pods
        last_new_pods, last_old_pods, last_available = self._last_counts
        self._last_counts = new_pods, old_pods, available

        has_advanced = (state.step_index, state.stable_hash) != (
            before.step_index,
            before.stable_hash,
        )
        pods_have_progressed = (
            new_pods != last_new_pods or old_pods < last_old_pods or available > last_available
        )
        is_paused = item.paused or before.controller_pause or state.controller_pause
        is_healthy = observed.is_promoted and observed.new_replica_set.available == item.replicas
        is_complete = is_healthy and (is_blue_green or not old_pods)
        if has_advanced or pods_have_progressed or is_paused or is_complete:
            self._progress_at = now
            self.timed_out = False
            if is_paused or is_healthy:
                return  # no deadline runs, so no sync has to be planned for one
        if any(replica_set.hash in self._deadlines for replica_set in observed.older_replica_sets):
            return  # no timeout while an old ReplicaSet waits for its scale-down
        deadline = self._progress_at + self._deadline_seconds
        self.timed_out = now > deadline
        if self._may_abort:
            self._wake_at(deadline + 1)

    def _restart_pods(self, observed: ObservedRollout) -> None:
        """Evict the pods that are older than restartAt, as far as maxUnavailable allows."""
        item = self.item
        world = self.world
        restart_at = item.spec.restart_at
        if restart_at in (None, item.status.restarted_at):
            return
        if self._restart_at != restart_at:
            # A restart that the simulated change asks for applies to all pods that exist now.
            is_simulated = self._original is None or self._original.spec.restart_at != restart_at
            cutoff = world.now + 1 if is_simulated else (self._to_seconds(restart_at) or 0)
            self._restart_at = restart_at
            self._pods_to_restart = frozenset(
                live.uid or live.key for live in self._pods if live.created_at < cutoff
            )
        wanted = max(
            item.replicas, sum(replica_set.replicas for replica_set in observed.replica_sets)
        )
        available = sum(replica_set.available for replica_set in observed.replica_sets)
        # One pod at a time is restarted even if maxUnavailable is 0.
        may_evict = available - wanted + max(item.rollout_limits.max_unavailable, 1)
        for live in self._not_restarted(self._pods):
            if may_evict > 0 and live.active:
                answer = self._evictions.evict(live).answer
                if answer is EvictionResponse.EVICTED:
                    may_evict -= 1
                elif answer is EvictionResponse.CONFLICT:
                    self._wake_at(world.now + 1)

    def _not_restarted(self, pods: Sequence[LivePod]) -> list[LivePod]:
        """Return those of `pods` that a restart has yet to replace."""
        return [live for live in pods if (live.uid or live.key) in self._pods_to_restart]

    @property
    def _referenced_workload(self) -> Scalable | None:
        """The workload that `workloadRef` names; None if there is none, or it is not stored."""
        reference = self.item.template_source
        if reference is None:
            return None
        owner = Owner(reference.kind, self.owner.namespace, reference.name)
        workload = self.world.store.workloads.get(owner)
        return workload if isinstance(workload, Scalable) else None

    def _scale_referenced_workload(self, observed: ObservedRollout) -> None:
        """Scale down the Deployment that the Rollout takes over from, as `scaleDown` asks."""
        reference = self.item.spec.workload_ref
        source = self._referenced_workload
        item = self.item
        if reference is None or source is None or not self._is_first_revision:
            return
        # The Deployment keeps as many pods as the Rollout still lacks.
        missing = max(item.replicas - observed.new_replica_set.available, 0)
        shrinks_gradually = (
            reference.scale_down == "progressively" and observed.new_replica_set.available
        )
        if shrinks_gradually or (reference.scale_down == "onsuccess" and not missing):
            self.world.set_workload(source.with_replicas(missing))

    # Facts for the report

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        waiting = self._not_restarted(pods)
        return [live for live in super().updated_pods(pods) if live not in waiting]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        owner = self.world.store.workloads.get(live.owner) if live.owner is not None else None
        return isinstance(owner, ReplicaSet) and _hash_of(owner) == self._hash_for(template)

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        observed = self._observe()
        if self.item.paused:
            return "the Rollout is paused"
        # If pods are missing, the update waits for them, and not for a setting.
        if observed is None or any(
            replica_set.available < replica_set.replicas for replica_set in observed.replica_sets
        ):
            return ""
        if self.state.abort:
            return "its update has been aborted"
        if self._not_restarted(old):
            return "a disruption budget forbids the restart"
        if observed.is_promoted and not observed.scale_down_delay:
            return "scaleDownDelaySeconds 0 keeps the old pods"
        return ""

    def strategy_step(self) -> StrategyStep | None:
        observed = self._observe()
        start = self._update_start
        if observed is None or start is None:
            return None
        return StrategyStep(
            name=self._describe_step(observed, start),
            number=self.state.step_index + 1 if observed.step is not None else None,
            steps=len(self.item.canary.steps),
            new_pods=observed.new_replica_set.replicas,
            old_pods=sum(replica_set.replicas for replica_set in observed.replica_sets)
            - observed.new_replica_set.replicas,
            peak_pods=peak_pods(start),
        )

    def _describe_step(self, observed: ObservedRollout, start: ObservedRollout) -> str:
        """Name the point that the update has reached since `start`; empty if there is no update."""
        has_all_new_pods = observed.new_replica_set.available >= self.item.replicas
        if observed.is_promoted and not start.is_promoted and has_all_new_pods:
            return "its end"
        if observed.is_promoted or start.stable_replica_set is None:
            return ""
        blue_green = self.item.spec.strategy.blue_green
        if blue_green is not None:
            in_preview = (
                blue_green.preview_replica_count is not None and not self.state.past_preview
            )
            return "its preview" if in_preview else "its blue-green switch"
        steps = len(self.item.canary.steps)
        if observed.step is not None:
            return f"step {self.state.step_index + 1} of {steps} ({observed.step})"
        return f"its promotion after step {steps} of {steps}" if steps else "its promotion"

    def update_assumptions(self) -> Iterator[str]:
        item = self.item
        start = self._update_start
        if (
            start is None
            or start.is_promoted
            or start.stable_replica_set is None
            or start.state.abort
        ):
            return  # no update with steps or pauses was simulated
        blue_green = item.spec.strategy.blue_green
        if blue_green is None:
            canary = item.canary
            steps = canary.steps[start.state.step_index :]
            needs_person = any(
                step.pause is not None and step.pause.seconds is None for step in steps
            )
            has_analysis = canary.analysis is not None or any(
                step.waits_for_result for step in steps
            )
        else:
            needs_person = blue_green.auto_promotion_enabled is False
            analyses = blue_green.pre_promotion_analysis, blue_green.post_promotion_analysis
            has_analysis = analyses != (None, None)
        if needs_person:
            yield "somebody promotes the Rollout at each pause that has no duration"
        if has_analysis:
            yield "each analysis and experiment succeeds at once and needs no room"

    @property
    def untested_features(self) -> tuple[str, ...]:
        features = {"workloadRef": self.item.template_source, "restartAt": self._restart_at}
        return tuple(name for name, value in features.items() if value)
