"""Simulates the Deployment controller, which scales a new ReplicaSet up and the old ones down.

It helps to predict whether a rollout finishes, for example with maxUnavailable 0 in a cluster that
has no room for a surge pod. Each sync takes one step in the `World`, the state of the simulation.
The controllers of the ReplicaSets then create and delete the pods, which causes the next sync.

Upstream: pkg/controller/deployment/{rolling,recreate,sync,deployment_controller}.go,
util/deployment_util.go (v1.35.4).
Differences: ReplicaSets change their size at once. The progress deadline only sets a condition.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.base.record import replace
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL, Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import has_revision_of, without_hash
from kschedx.replay.simulate.controllers.controller import (
    Controller,
    MissedDeadline,
    resync_when_available,
)
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.replicaset import create_replica_set, replica_sets_by_age
from kschedx.replay.simulate.controllers.templates import template_hash
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

DESIRED_REPLICAS_ANNOTATION: Final = "deployment.kubernetes.io/desired-replicas"
"""The annotation with the Deployment's replicas when a ReplicaSet was last scaled."""
MAX_REPLICAS_ANNOTATION: Final = "deployment.kubernetes.io/max-replicas"
"""The annotation with replicas plus maxSurge when a ReplicaSet was last scaled."""
_NO_DEADLINE: Final = 2**31 - 1
"""The value of progressDeadlineSeconds that means "no deadline"."""
_MAX_CACHED_TEMPLATES: Final = 64


class _ReplicaSets:
    """The ReplicaSets of one Deployment, with the limits of its strategy.

    An instance is valid until the Deployment changes.
    """

    def __init__(self, world: World, item: Deployment) -> None:
        self.world = world
        self.item = item
        self.owner = Owner.of(item)
        self.wanted = item.replicas
        limits = item.rollout_limits
        self.max_pods = self.wanted + limits.max_surge
        self.min_available = self.wanted - limits.max_unavailable
        self._template = without_hash(item.spec.template)
        self._is_current = cached_by_identity(self._equals_template, size=_MAX_CACHED_TEMPLATES)
        self._stored: list[Workload] = []
        """The ReplicaSets in the store when `_by_age` was sorted."""
        self._by_age: list[ReplicaSet] = []
        self.total_replicas = 0
        self.is_resized = False
        self.new: ReplicaSet | None = None
        """The ReplicaSet that has the Deployment's current pod template, if there is one."""

    def _equals_template(self, template: PodTemplate) -> bool:
        # The pod specs are compared first, which saves a copy of most templates.
        return template.spec == self._template.spec and without_hash(template) == self._template

    def refresh(self) -> None:
        """Read the ReplicaSets from the store again. Call this before each sync."""
        store = self.world.store
        stored = [store.workloads[owner] for owner in store.replica_sets_of(self.owner)]
        if stored != self._stored:
            self._stored = stored
            self._by_age = replica_sets_by_age(self.world, self.owner)
            self.total_replicas = _total_replicas(self._by_age)
            self.is_resized = _is_resized(self)
            self.new = self._find_new()
        # A retired ReplicaSet may have the template, as after a rollback or with no replicas.
        is_latest = self.new is not None and has_revision_of(self.new, self.item)
        if not is_latest and self.owner not in self.world.with_history:
            self.world.load_history(self.item)
            self.refresh()

    def all(self) -> list[ReplicaSet]:
        """Return the Deployment's ReplicaSets, the oldest first."""
        return self._by_age

    def _find_new(self) -> ReplicaSet | None:
        """Return the ReplicaSet that has the Deployment's current pod template, or None.

        Several ReplicaSets may match, because kschedx does not read every template field. In that
        case, the one whose revision annotation equals the Deployment's is chosen. If there is none,
        the oldest is chosen. Upstream: FindNewReplicaSet.
        """
        matching = [rs for rs in self.all() if self._is_current(rs.spec.template)]
        latest = (rs for rs in matching if has_revision_of(rs, self.item))
        return next(latest, matching[0] if matching else None)

    def old(self) -> list[ReplicaSet]:
        new = self.new
        return [rs for rs in self.all() if new is None or rs.name != new.name]

    def available(self, replica_set: ReplicaSet) -> int:
        """Return the number of the ReplicaSet's available pods."""
        min_ready_seconds = self.item.spec.min_ready_seconds
        tally = self.world.store.tally_of(Owner.of(replica_set))
        # Without minReadySeconds, a pod is available as soon as it is Ready.
        if not min_ready_seconds:
            return tally.ready
        return tally.count_ready_since(self.world.now - min_ready_seconds)

    def scale(self, replica_set: ReplicaSet, size: int) -> bool:
        """Set the ReplicaSet's replicas to `size`, and return whether that is a change."""
        if replica_set.replicas == size:
            return False
        self.annotate(replica_set.with_replicas(size))
        return True

    def annotate(self, replica_set: ReplicaSet) -> None:
        """Store the ReplicaSet with the Deployment's current size in its annotations."""
        annotations = {**replica_set.metadata.annotations, **self._size_annotations()}
        metadata = replace(replica_set.metadata, annotations=annotations)
        self.world.set_workload(replace(replica_set, metadata=metadata))
        self.refresh()

    def _size_annotations(self) -> dict[str, str]:
        return {
            DESIRED_REPLICAS_ANNOTATION: str(self.wanted),
            MAX_REPLICAS_ANNOTATION: str(self.max_pods),
        }

    def create_new(self, size: int) -> None:
        """Create a ReplicaSet with the Deployment's current template and `size` replicas."""
        template = self.item.spec.template
        labels = {**template.metadata.labels, TEMPLATE_HASH_LABEL: template_hash(template)}
        template = replace(template, metadata=replace(template.metadata, labels=labels))
        create_replica_set(self.world, self.item, template, size, self._size_annotations())
        self.refresh()


class DeploymentController(Controller[Deployment]):
    """Scales the ReplicaSets of a Deployment. Their own controllers create the pods."""

    model_basis = Basis.COMPARED
    _sets: _ReplicaSets | None = None

    def _replica_sets(self) -> _ReplicaSets:
        item = self.item
        if self._sets is None or self._sets.item is not item:
            self._sets = _ReplicaSets(self.world, item)
        self._sets.refresh()
        return self._sets

    def sync(self) -> None:
        """Scale the ReplicaSets by one step. Upstream: syncDeployment."""
        world = self.world
        item = self.item
        if item.metadata.deletion_timestamp is not None:
            return
        sets = self._replica_sets()
        if item.paused or sets.is_resized:
            _scale_proportionally(sets)
        elif item.recreates:
            _recreate(sets)
        else:
            _roll(sets)
        resync_when_available(world, self.owner, item.min_ready_seconds)

    def _new_replica_set(self) -> Owner | None:
        newest = self._replica_sets().new
        return None if newest is None else Owner.of(newest)

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        newest = self._new_replica_set()
        return [live for live in pods if newest is not None and live.owner == newest]

    def owners_of_updated_pods(self) -> Sequence[Owner]:
        newest = self._new_replica_set()
        return [] if newest is None else [newest]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        item = self.world.store.workloads.get(live.owner) if live.owner is not None else None
        return not isinstance(item, ReplicaSet) or without_hash(item.template) == template

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        """Name the pause as the reason, unless what is left to do is only to place new pods.

        `old` are the pods that are not updated yet. A paused Deployment still scales, so pods that
        find no node are not held on purpose.
        """
        pods = self.world.store.pods_of_workload(self.owner)
        new_pending = (
            live for live in pods if not live.node and not self.world.initial.has_pod(live)
        )
        only_lacks_nodes = not old and any(new_pending)
        return "the Deployment is paused" if self.item.paused and not only_lacks_nodes else ""

    def missed_deadline(self, *, complete: bool, changes: int) -> MissedDeadline | None:
        """Return when the Deployment reports ProgressDeadlineExceeded; None if it never does.

        `complete` tells whether the rollout has finished. `changes` counts the updates of the spec.

        Upstream: deployment_util.go DeploymentProgressing, DeploymentTimedOut, HasProgressDeadline.
        Differences: the Deployment's status reflects changes to its pods without delay.
        """
        deadline = self.item.spec.progress_deadline_seconds
        newest = self._new_replica_set()
        if self.item.paused or newest is None or deadline is None or deadline >= _NO_DEADLINE:
            return None
        if changes == 1 and self.world.initial.count_active_pods(newest):
            # The newest ReplicaSet had pods before the only change, so the template is not new.
            # Then there is no rollout, and no deadline.
            return None
        # Each step of progress restarts the deadline. In a rollout that does not complete, the last
        # step has no next one, so that the deadline runs out after it at the latest.
        times = sorted(self._progress_times(newest))
        after_last = times[-1] if complete else None  # a finished rollout waits no longer
        next_times: list[Seconds | None] = [*times[1:], after_last]
        for time, next_time in zip(times, next_times, strict=True):
            if next_time is None or next_time - time > deadline:
                return MissedDeadline(time + deadline, deadline)
        return None

    def _progress_times(self, newest: Owner) -> Iterator[Seconds]:
        """Yield the start of the rollout and each time at which it makes progress.

        Progress means more new, Ready or available pods, or fewer old pods.
        """
        started_at, _ = self.world.changes[-1]
        yield started_at
        for event in self.world.events:
            if event.at_seconds < started_at or event.workload != self.owner:
                continue
            is_new_pod = event.pod.owner == newest
            if event.code == "ready":
                yield event.at_seconds
                yield event.at_seconds + self.item.min_ready_seconds
            elif event.code == ("created" if is_new_pod else "deleted"):
                yield event.at_seconds


def _total_replicas(replica_sets: Iterable[ReplicaSet]) -> int:
    return sum(item.replicas for item in replica_sets)


def _roll(sets: _ReplicaSets) -> None:
    """Take one step of a rolling update. Upstream: rolloutRolling."""
    new = sets.new
    if new is None:
        sets.create_new(_new_size(sets, 0))
        return
    has_scaled_new = sets.scale(new, _new_size(sets, new.replicas))
    if not has_scaled_new:
        _shrink_old(sets, new)


def _new_size(sets: _ReplicaSets, size: int) -> int:
    """Return the next size of the new ReplicaSet, given its current one.

    Upstream: NewRSNewReplicas.
    """
    if size > sets.wanted:
        return sets.wanted
    surge_room = max(sets.max_pods - sets.total_replicas, 0)
    return size + min(surge_room, sets.wanted - size)


def _shrink_old(sets: _ReplicaSets, new: ReplicaSet) -> None:
    """Scale down the old ReplicaSets, unavailable pods first. Upstream: reconcileOldReplicaSets."""
    old = [replica_set for replica_set in sets.all() if replica_set.name != new.name]
    if not any(replica_set.replicas for replica_set in old):
        return
    # New pods that are not available yet must not be counted on when old pods are removed.
    new_available = sets.available(new)
    new_unavailable = new.replicas - new_available
    removable = sets.total_replicas - sets.min_available - new_unavailable
    if removable <= 0:
        return
    available = {replica_set.name: sets.available(replica_set) for replica_set in old}
    sizes = {replica_set.name: replica_set.replicas for replica_set in old}

    # First remove unavailable old pods, which costs no availability.
    for replica_set in old:
        unavailable = sizes[replica_set.name] - available[replica_set.name]
        removed = max(min(removable, unavailable), 0)
        sizes[replica_set.name] -= removed
        removable -= removed

    # Then remove as many more as there are available pods above the minimum.
    spare = new_available + sum(available.values()) - sets.min_available
    for replica_set in old:
        removed = max(min(spare, sizes[replica_set.name]), 0)
        sizes[replica_set.name] -= removed
        spare -= removed

    for replica_set in old:
        sets.scale(replica_set, sizes[replica_set.name])


def _recreate(sets: _ReplicaSets) -> None:
    """Take one step of the Recreate strategy. Upstream: rolloutRecreate."""
    old = sets.old()
    has_scaled_down = False
    for replica_set in old:
        has_scaled_down |= sets.scale(replica_set, 0)
    if has_scaled_down:
        return
    # No new pod is created until all old pods have stopped.
    for replica_set in old:
        old_pods = sets.world.store.tally_of(Owner.of(replica_set))
        if old_pods.active or old_pods.stopping:
            return
    new = sets.new
    if new is None:
        sets.create_new(sets.wanted)
    else:
        sets.scale(new, sets.wanted)


def _is_resized(sets: _ReplicaSets) -> bool:
    """Whether the Deployment's replicas have changed since its ReplicaSets were last scaled.

    Upstream: isScalingEvent.
    """
    wanted = str(sets.wanted)
    active = [replica_set for replica_set in sets.all() if replica_set.replicas > 0]
    return any(
        rs.metadata.annotations.get(DESIRED_REPLICAS_ANNOTATION, wanted) != wanted for rs in active
    )


def _scale_proportionally(sets: _ReplicaSets) -> None:
    """Distribute a change in the Deployment's replica count among its ReplicaSets.

    Only the active ReplicaSets, those with replicas, take part. Upstream: scale.
    """
    new = sets.new
    active = [replica_set for replica_set in sets.all() if replica_set.replicas > 0]
    if len(active) <= 1:
        only = active[0] if active else _new_or_latest(sets, new)
        if only is not None:
            sets.scale(only, sets.wanted)
        return
    if new is not None and _is_saturated(sets, new):
        for replica_set in sets.old():
            sets.scale(replica_set, 0)
        return
    if sets.item.recreates:
        return  # only a rolling update scales proportionally
    sizes = _proportional_sizes(sets, active)
    for replica_set in active:
        # The annotations are updated in any case, so that the resize counts as handled.
        if not sets.scale(replica_set, sizes[replica_set.name]):
            sets.annotate(replica_set)


def _new_or_latest(sets: _ReplicaSets, new: ReplicaSet | None) -> ReplicaSet | None:
    """Return `new`, or else the ReplicaSet that was created last; None if there is none."""
    if new is not None:
        return new
    by_age = sets.all()
    return by_age[-1] if by_age else None


def _is_saturated(sets: _ReplicaSets, new: ReplicaSet) -> bool:
    """Whether the new ReplicaSet has all desired pods available. Upstream: IsSaturated."""
    annotated_size = new.metadata.annotations.get(DESIRED_REPLICAS_ANNOTATION, "")
    return annotated_size == str(sets.wanted) and new.replicas == sets.wanted == sets.available(new)


def _proportional_sizes(sets: _ReplicaSets, active: list[ReplicaSet]) -> Mapping[str, int]:
    """Return the size of each ReplicaSet after proportional scaling, by name.

    Replicas that are left over from rounding go to the largest ReplicaSet.
    """
    change = sets.max_pods - _total_replicas(active)
    # The largest ReplicaSet comes first. Of equal ones, the newest grows first, and the oldest
    # shrinks first.
    by_age = active[::-1] if change > 0 else active
    by_size = sorted(by_age, key=lambda item: item.replicas, reverse=True)
    sizes = {}
    unassigned = change
    for replica_set in by_size:
        share = _proportion_of(sets, replica_set, unassigned) if unassigned else 0
        sizes[replica_set.name] = replica_set.replicas + share
        unassigned -= share
    largest = by_size[0].name
    sizes[largest] = max(sizes[largest] + unassigned, 0)
    return sizes


def _proportion_of(sets: _ReplicaSets, replica_set: ReplicaSet, unassigned: int) -> int:
    """Return how many replicas a ReplicaSet gains or loses when its Deployment is scaled.

    `unassigned` is the part of the total change that no ReplicaSet has got yet. It limits the
    result. Upstream: GetReplicaSetProportion.
    """
    size = replica_set.replicas
    annotation = replica_set.metadata.annotations.get(MAX_REPLICAS_ANNOTATION, "")
    # The ReplicaSet keeps its share of the total. Without the annotation, the Deployment's present
    # number of pods stands in for the earlier total.
    old_total = max(parse_integer(annotation) or 0, 0)
    if not old_total:
        old_total = sum(live.active for live in sets.world.store.pods_of_workload(sets.owner))
    if sets.wanted == 0:
        change = -size
    elif old_total == 0:
        change = 0
    else:
        # Round half up, as Go's math.Round does for positive numbers.
        change = int(Fraction(size * sets.max_pods, old_total) + Fraction(1, 2)) - size
    return min(change, unassigned) if unassigned > 0 else max(change, unassigned)
