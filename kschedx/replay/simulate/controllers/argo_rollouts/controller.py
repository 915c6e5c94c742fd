"""The controller of Argo Rollouts in a simulated cluster. It scales ReplicaSets.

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
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.argo_rollouts.state import SetSize, SyncState, UpdateState
from kschedx.replay.simulate.controllers.argo_rollouts.sync import Sync, peak_pods, restarted
from kschedx.replay.simulate.controllers.argo_rollouts.templates import comparable, set_template
from kschedx.replay.simulate.controllers.controller import Controller, resync_when_available
from kschedx.replay.simulate.controllers.facts import Basis, StrategyStep
from kschedx.replay.simulate.controllers.replicaset import create_replica_set, replica_sets_by_age
from kschedx.replay.simulate.controllers.templates import template_hash
from kschedx.replay.simulate.events import RESYNC
from kschedx.replay.simulate.eviction import EvictionApi, EvictionResponse
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_DEFAULT_DEADLINE_SECONDS: Final = 600


def _hash_of(replica_set: ReplicaSet) -> str:
    return replica_set.metadata.labels.get(ROLLOUT_HASH_LABEL) or replica_set.name


def _images(item: Scalable) -> list[str]:
    return [container.image for container in item.template.spec.containers]


class ArgoRolloutController(Controller[ArgoRollout]):
    """Takes a Rollout through its canary steps or its blue-green switch."""

    basis = Basis.COMPARED

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        stored = world.initial.store.workloads.get(owner)
        self._stored = stored if isinstance(stored, ArgoRollout) else None
        self._applied = self._stored or self.item
        """The version of the Rollout that the last sync has seen."""
        self._hashes: list[tuple[PodTemplate, str]] = []
        """The templates that the Rollout has had, each with the hash of its ReplicaSet."""
        self.state = self._read_state()
        self._is_first_revision = not self.state.stable
        self._deadlines: dict[str, Seconds] = {
            _hash_of(each): at
            for each in replica_sets_by_age(world, owner)
            if (at := self._seconds(each.metadata.annotations.get(SCALE_DOWN_DEADLINE))) is not None
        }
        self._start: SyncState | None = None
        """The moment at which the present update began, or at which the simulation met it."""
        self._counts = (0, 0, 0)
        self._progress_at = world.now
        self._wake_times: set[Seconds] = set()
        self._evictions = EvictionApi(world)
        self._restart: tuple[str | None, frozenset[str]] = (None, frozenset())
        """The restartAt that is being carried out, and the uids of the pods that it replaces."""
        self.promotes = True
        """Whether a person ends each pause that has no duration."""
        self.timed_out = False
        """Whether the update has made no progress for progressDeadlineSeconds."""

    # The snapshot

    def _seconds(self, timestamp: str | None) -> int | None:
        return self.world.initial.calendar.seconds(timestamp)

    def _read_state(self) -> UpdateState:
        """Return the state that the status shows.

        What it lacks is inferred from the ReplicaSets.
        """
        item = self._stored
        sets = replica_sets_by_age(self.world, self.owner)
        if item is None:
            return UpdateState()
        status = item.status
        snapshot = self.world.snapshot
        stable = status.stable_rs or next((_hash_of(each) for each in sets if each.replicas), "")
        if not sets and (stable or not snapshot.read(ReplicaSet, item.namespace)):
            self.world.not_checked[str(self.owner)] = Unknown.REPLICA_SETS_NOT_READ.of()
        current = status.current_pod_hash or self._find_hash(item.template, stable) or stable
        observed = str(status.observed_generation) == str(item.metadata.generation)
        same = any(_hash_of(s) == current and _images(s) == _images(item) for s in sets)
        if observed and same and item.template_source is None and not snapshot.has_what_if_changes:
            # The template counts as this ReplicaSet's, whatever a webhook did to that.
            self._hashes.append((item.template, current))
        steps = len(item.canary.steps)
        weights = status.canary.weights
        if weights is None and item.canary.routed and stable:  # all traffic goes to the stable pods
            to_stable = WeightDestination(item.canary.max_weight, stable)
            weights = TrafficWeights(WeightDestination(0, stable), to_stable)
        pauses = (self._seconds(each.start_time) or 0 for each in status.pause_conditions)
        return UpdateState(
            stable,
            current,
            steps if current == stable else min(max(status.current_step_index or 0, 0), steps),
            status.abort,
            status.promote_full,
            min(pauses, default=None),
            status.controller_pause or bool(status.pause_conditions),
            weights,
            weights.canary.pod_template_hash if weights is not None else "",
            status.blue_green.active_selector or stable,
            status.blue_green.scale_up_preview_check_point,
        )

    def _find_hash(self, template: PodTemplate, *likely: str) -> str:
        """Return the hash of the ReplicaSet that has this template; empty if there is none.

        Several may match, because kschedx does not read every field. `likely` hashes then go first.
        """
        item = self.item
        wanted = comparable(template, item)
        sets = replica_sets_by_age(self.world, self.owner)
        same = [_hash_of(each) for each in sets if comparable(each.template, item) == wanted]
        return next((name for name in (*likely, *same) if name in same), "")

    def _hash_for(self, template: PodTemplate) -> str:
        name = next((name for known, name in self._hashes if known == template), "")
        if not name:
            found = self._find_hash(template, self.state.current, self.state.stable)
            name = found or template_hash(template)[::-1]  # not that of a referenced Deployment
            self._hashes.append((template, name))
        return name

    def _moment(self) -> SyncState | None:
        """Return the Rollout with the sizes of its ReplicaSets; None if its new one is missing."""
        item = self.item
        world = self.world
        sets = []
        for each in replica_sets_by_age(world, self.owner):
            active = world.store.active_pods_of(Owner.of(each))
            available = sum(live.available(item.min_ready_seconds, world.now) for live in active)
            sets.append(SetSize(_hash_of(each), each.replicas, available, len(active)))
        name = self._hash_for(item.template)
        new = next((size for size in sets if size.hash == name), None)
        return None if new is None else SyncState(item, self.state, tuple(sets), new)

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
        if item.not_simulated and self._under_test:
            world.not_checked[str(self.owner)] = item.not_simulated
        if item.not_simulated or item.metadata.deletion_timestamp is not None:
            return
        if str(self.owner) in world.not_checked or (moment := self._begin()) is None:
            return
        if self.aborts_after is not None:
            return  # the scenario reads the stuck state first, and then calls `abort`
        sync = Sync(moment, self._deadlines, world.now, goes_on=self._under_test)
        sync.run()
        self.state = sync.state
        sets = {_hash_of(each): each for each in replica_sets_by_age(world, self.owner)}
        for name, replicas in sync.writes:
            world.set_workload(sets[name].with_replicas(replicas))
        if self._under_test:
            self._restart_pods(moment)
            self._scale_referenced_workload(moment)
            self._watch_progress(moment)
        if sync.writes or self.state != moment.state:
            self._write_status()
            world.dirty[self.owner] = None
        elif self._under_test and self.promotes and sync.pause_ends is None:
            self._promote_at_rest()
        for at in (sync.pause_ends, *self._deadlines.values()):
            self._wake_at(at)
        resync_when_available(world, self.owner, self._pods, item.min_ready_seconds)

    def _begin(self) -> SyncState | None:
        """Begin a new update if the template or the steps have changed, and return the moment."""
        item = self.item
        before = self._applied
        world = self.world
        name = self._hash_for(item.template)
        self._applied = item
        changed = name != self.state.current or item.canary.steps != before.canary.steps
        moment = self._moment()
        if name != self.state.current or moment is None:
            self._write_template(name)
            moment = self._moment()
        if (source := self._source) is not None and item.template != before.template:
            world.set_workload(source.with_template(item.template))
        if moment is None:
            return None
        if changed:
            self.state = restarted(moment)
            self._start = None
            self._progress_at = world.now
            self.timed_out = False
        elif moment.promoted:
            self.state = replace(self.state, abort=False)
        moment = replace(moment, state=self.state)
        self._start = self._start or moment
        return moment

    def _write_template(self, name: str) -> None:
        """Create the new ReplicaSet, or else point its anti-affinity at the stable pods."""
        world = self.world
        template = set_template(self.item, name, self.state.stable)
        existing = (
            each for each in replica_sets_by_age(world, self.owner) if _hash_of(each) == name
        )
        if (found := next(existing, None)) is None:
            create_replica_set(world, self.item, template, 0, {})
        else:
            spec = replace(found.template.spec, affinity=template.spec.affinity)
            world.set_workload(found.with_template(replace(found.template, spec=spec)))

    def _write_status(self) -> None:
        """Store the state in the Rollout, from which a later simulation may start."""
        item = self.item
        state = self.state
        status = replace(
            item.status,
            stable_rs=state.stable,
            current_pod_hash=state.current,
            current_step_index=state.step,
            abort=state.abort,
            controller_pause=state.controller_pause,
            pause_conditions=() if state.paused_at is None else (PauseCondition(),),
            canary=CanaryStatus(state.weights),
            blue_green=BlueGreenStatus(state.active_service, state.past_preview),
        )
        self.world.set_workload(replace(item, status=status))

    def _wake_at(self, at: Seconds | None) -> None:
        if at is not None and at > self.world.now and at not in self._wake_times:
            self._wake_times.add(at)
            self.world.event_queue.add(at, RESYNC, self.owner)

    def _promote_at_rest(self) -> None:
        """End a pause that waits for a person, once the old pods that are due to stop are gone."""
        stopping = any(live.terminating and not live.stuck for live in self._pods)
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
        updating = not self.state.abort and self.state.stable != self.state.current
        return updating and self.item.spec.progress_deadline_abort

    @property
    def aborts_after(self) -> int | None:
        return self._deadline_seconds if self.timed_out and self._may_abort else None

    @property
    def _deadline_seconds(self) -> int:
        return self.item.spec.progress_deadline_seconds or _DEFAULT_DEADLINE_SECONDS

    def _watch_progress(self, moment: SyncState) -> None:
        """Note whether the update progresses. Upstream: RolloutProgressing, RolloutTimedOut."""
        item = self.item
        state = self.state
        now = self.world.now
        blue_green = item.spec.strategy.blue_green is not None
        serving = [s for s in moment.sets if not blue_green or s.hash == state.active_service]
        available = sum(size.available for size in serving)
        old = sum(size.existing for size in moment.sets) - moment.new.existing
        was_new, was_old, was_available = self._counts
        self._counts = moment.new.existing, old, available
        moved = (state.step, state.stable) != (moment.state.step, moment.state.stable)
        paused = item.paused or moment.state.controller_pause or state.controller_pause
        healthy = moment.promoted and moment.new.available == item.replicas
        more = moment.new.existing != was_new or old < was_old or available > was_available
        if moved or more or paused or (healthy and (blue_green or not old)):
            self._progress_at = now
            self.timed_out = False
            if paused or healthy:
                return
        if any(size.hash in self._deadlines for size in moment.older):
            return
        due = self._progress_at + self._deadline_seconds
        self.timed_out = now > due
        if self._may_abort:
            self._wake_at(due + 1)

    def _restart_pods(self, moment: SyncState) -> None:
        """Evict the pods that are older than restartAt, as far as maxUnavailable allows."""
        item = self.item
        world = self.world
        if item.spec.restart_at in (None, item.status.restarted_at):
            return
        if self._restart[0] != item.spec.restart_at:
            is_new = self._stored is None or self._stored.spec.restart_at != item.spec.restart_at
            at = world.now + 1 if is_new else self._seconds(item.spec.restart_at) or 0
            older = frozenset(live.uid or live.key for live in self._pods if live.created < at)
            self._restart = item.spec.restart_at, older
        wanted = max(item.replicas, sum(size.replicas for size in moment.sets))
        spare = sum(size.available for size in moment.sets) - wanted
        spare += max(item.limits.max_unavailable, 1)
        for live in self._not_restarted(self._pods):
            if spare > 0 and live.active:
                answer = self._evictions.evict(live).answer
                spare -= answer is EvictionResponse.EVICTED
                self._wake_at(world.now + 1 if answer is EvictionResponse.CONFLICT else None)

    def _not_restarted(self, pods: Sequence[LivePod]) -> list[LivePod]:
        return [live for live in pods if (live.uid or live.key) in self._restart[1]]

    @property
    def _source(self) -> Scalable | None:
        if (source := self.item.template_source) is None:
            return None
        found = self.world.store.workloads.get(
            Owner(source.kind, self.owner.namespace, source.name)
        )
        return found if isinstance(found, Scalable) else None

    def _scale_referenced_workload(self, moment: SyncState) -> None:
        """Scale down the Deployment that the Rollout takes over from, as `scaleDown` asks."""
        reference = self.item.spec.workload_ref
        source = self._source
        item = self.item
        if reference is None or source is None or not self._is_first_revision:
            return
        missing = max(item.replicas - moment.new.available, 0)
        gradual = reference.scale_down == "progressively" and moment.new.available
        if gradual or (reference.scale_down == "onsuccess" and not missing):
            self.world.set_workload(source.with_replicas(missing))

    # Results

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        waiting = self._not_restarted(pods)
        return [live for live in super().updated_pods(pods) if live not in waiting]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        owner = self.world.store.workloads.get(live.owner) if live.owner is not None else None
        return isinstance(owner, ReplicaSet) and _hash_of(owner) == self._hash_for(template)

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        moment = self._moment()
        if self.item.paused:
            return "the Rollout is paused"
        if moment is None or any(size.available < size.replicas for size in moment.sets):
            return ""
        if self.state.abort:
            return "its update has been aborted"
        if self._not_restarted(old):
            return "a disruption budget forbids the restart"
        keeps = moment.promoted and not moment.scale_down_delay
        return "scaleDownDelaySeconds 0 keeps the old pods" if keeps else ""

    def strategy_step(self) -> StrategyStep | None:
        moment = self._moment()
        start = self._start
        if moment is None or start is None:
            return None
        steps = len(self.item.canary.steps)
        if moment.promoted and not start.promoted and moment.new.available >= self.item.replicas:
            name = "its end"
        elif moment.promoted or start.stable is None:
            name = ""
        elif (blue_green := self.item.spec.strategy.blue_green) is not None:
            previews = blue_green.preview_replica_count is not None and not self.state.past_preview
            name = "its preview" if previews else "its blue-green switch"
        elif moment.step is not None:
            name = f"step {self.state.step + 1} of {steps} ({moment.step})"
        else:
            name = f"its promotion after step {steps} of {steps}" if steps else "its promotion"
        return StrategyStep(
            name=name,
            number=self.state.step + 1 if moment.step is not None else None,
            steps=steps,
            new_pods=moment.new.replicas,
            old_pods=sum(size.replicas for size in moment.sets) - moment.new.replicas,
            peak_pods=peak_pods(start),
        )

    def update_assumptions(self) -> Iterator[str]:
        item = self.item
        start = self._start
        if start is None or start.promoted or start.stable is None or start.state.abort:
            return
        canary = item.canary
        blue_green = item.spec.strategy.blue_green
        steps = canary.steps[start.state.step :]
        waits = any(step.pause is not None and step.pause.seconds is None for step in steps)
        tests = canary.analysis is not None or any(step.tests for step in steps)
        if blue_green is not None:
            waits = blue_green.auto_promotion_enabled is False
            analyses = blue_green.pre_promotion_analysis, blue_green.post_promotion_analysis
            tests = analyses != (None, None)
        if waits:
            yield "somebody promotes the Rollout at each pause that has no duration"
        if tests:
            yield "each analysis and experiment succeeds at once and needs no room"

    @property
    def written_from_source(self) -> tuple[str, ...]:
        used = {"workloadRef": self.item.template_source, "restartAt": self._restart[0]}
        return tuple(name for name, value in used.items() if value)
