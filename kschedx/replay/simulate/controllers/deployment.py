"""The Deployment controller, which scales a new ReplicaSet up and the old ones down.

Upstream: pkg/controller/deployment/{rolling,recreate,sync,deployment_controller}.go,
util/deployment_util.go (v1.35.4).
Differences: ReplicaSets change their size at once. The progress deadline only sets a condition.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.revisions import without_hash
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

DESIRED: Final = "deployment.kubernetes.io/desired-replicas"
REVISION: Final = "deployment.kubernetes.io/revision"
MAXIMUM: Final = "deployment.kubernetes.io/max-replicas"
_NO_DEADLINE: Final = 2**31 - 1


class _ReplicaSets:
    def __init__(self, world: World, item: Deployment) -> None:
        self.world = world
        self.item = item
        self.owner = Owner.of(item)
        self.wanted = item.replicas
        limits = item.limits
        self.max_pods = self.wanted + limits.max_surge
        self.min_available = self.wanted - limits.max_unavailable
        self._all: list[ReplicaSet] | None = None
        """The ReplicaSets, until one is written."""

    def all(self) -> list[ReplicaSet]:
        if self._all is None:
            self._all = replica_sets_by_age(self.world, self.owner)
        return self._all

    def new(self) -> ReplicaSet | None:
        """Return the ReplicaSet that has the Deployment's current pod template, or None.

        Several ReplicaSets may match, because kschedx does not read every template field. In that
        case, the one whose revision annotation equals the Deployment's is chosen. If there is none,
        the oldest is chosen. Upstream: FindNewReplicaSet.
        """
        wanted = without_hash(self.item.spec.template)
        similar = (r for r in self.all() if r.spec.template.spec == wanted.spec)
        same = [r for r in similar if without_hash(r.spec.template) == wanted]
        revision = self.item.metadata.annotations.get(REVISION)
        current = (r for r in same if r.metadata.annotations.get(REVISION) == revision)
        return next(current, same[0] if same else None)

    def old(self) -> list[ReplicaSet]:
        new = self.new()
        return [r for r in self.all() if new is None or r.name != new.name]

    def available(self, replica_set: ReplicaSet) -> int:
        wait = self.item.spec.min_ready_seconds
        now = self.world.now
        pods = self.world.store.active_pods_of(Owner.of(replica_set))
        # Without minReadySeconds, a pod is available as soon as it is Ready.
        return sum([live.available(wait, now) if wait else live.ready for live in pods])

    def scale(self, replica_set: ReplicaSet, size: int) -> bool:
        if replica_set.replicas == size:
            return False
        self.annotate(replica_set.with_replicas(size))
        return True

    def annotate(self, replica_set: ReplicaSet) -> None:
        """Store the ReplicaSet with the Deployment's current size in its annotations."""
        annotations = {**replica_set.metadata.annotations, **self._sizes()}
        metadata = replace(replica_set.metadata, annotations=annotations)
        self.world.set_workload(replace(replica_set, metadata=metadata))
        self._all = None

    def _sizes(self) -> dict[str, str]:
        return {DESIRED: str(self.wanted), MAXIMUM: str(self.max_pods)}

    def create_new(self, size: int) -> None:
        template = self.item.spec.template
        labels = {**template.metadata.labels, TEMPLATE_HASH_LABEL: template_hash(template)}
        template = replace(template, metadata=replace(template.metadata, labels=labels))
        create_replica_set(self.world, self.item, template, size, self._sizes())
        self._all = None


class DeploymentController(Controller[Deployment]):
    """Scales the ReplicaSets of a Deployment. Their own controllers create the pods."""

    basis = Basis.COMPARED

    def sync(self) -> None:
        """Scale the ReplicaSets by one step. Upstream: syncDeployment."""
        world = self.world
        item = self.item
        if item.metadata.deletion_timestamp is not None:
            return
        sets = _ReplicaSets(world, item)
        if item.paused or _is_resized(sets):
            _scale_proportionally(sets)
        elif item.recreates:
            _recreate(sets)
        else:
            _roll(sets)
        if item.min_ready_seconds:
            pods = world.store.pods_of_workload(self.owner)
            resync_when_available(world, self.owner, pods, item.min_ready_seconds)

    def _new_replica_set(self) -> Owner | None:
        newest = _ReplicaSets(self.world, self.item).new()
        return None if newest is None else Owner.of(newest)

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        newest = self._new_replica_set()
        return [live for live in pods if newest is not None and live.owner == newest]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        item = self.world.store.workloads.get(live.owner) if live.owner is not None else None
        return not isinstance(item, ReplicaSet) or without_hash(item.template) == template

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        # A paused Deployment still scales, so pods that find no node are not held on purpose.
        pods = self.world.store.pods_of_workload(self.owner)
        is_stuck = not old and any(not (p.node or self.world.initial.has(p)) for p in pods)
        return "the Deployment is paused" if self.item.paused and not is_stuck else ""

    def missed_deadline(self, *, complete: bool, changes: int) -> MissedDeadline | None:
        """Return when the Deployment reports ProgressDeadlineExceeded; None if it never does.

        Upstream: deployment_util.go DeploymentProgressing, DeploymentTimedOut, HasProgressDeadline.
        Differences: the Deployment's status reflects changes to its pods without delay.
        """
        deadline = self.item.spec.progress_deadline_seconds
        newest = self._new_replica_set()
        if self.item.paused or newest is None or deadline is None or deadline >= _NO_DEADLINE:
            return None
        if changes == 1 and self.world.initial.count_active(newest):
            return None  # without a change of the template there is no rollout, and no deadline
        times = sorted(self._progress_times(newest))
        ends: list[Seconds | None] = [*times[1:], times[-1] if complete else None]
        for last, following in zip(times, ends, strict=True):
            if following is None or following - last > deadline:
                return MissedDeadline(last + deadline, deadline)
        return None

    def _progress_times(self, newest: Owner) -> Iterator[Seconds]:
        """Yield the start of the rollout and each time at which it makes progress.

        Progress means more new, Ready or available pods, or fewer old pods.
        """
        begun, _ = self.world.changes[-1]
        yield begun
        for event in self.world.events:
            if event.at < begun or event.workload != self.owner:
                continue
            if event.code == "ready":
                yield event.at
                yield event.at + self.item.min_ready_seconds
            elif event.code == ("created" if event.pod.owner == newest else "deleted"):
                yield event.at


def _total(replica_sets: Iterable[ReplicaSet]) -> int:
    return sum(item.replicas for item in replica_sets)


def _roll(sets: _ReplicaSets) -> None:
    """Take one step of a rolling update. Upstream: rolloutRolling."""
    new = sets.new()
    if new is None:
        sets.create_new(_new_size(sets, 0))
    elif not sets.scale(new, _new_size(sets, new.replicas)):
        _shrink_old(sets, new)


def _new_size(sets: _ReplicaSets, size: int) -> int:
    """Return the next size of the new ReplicaSet, given its current one.

    Upstream: NewRSNewReplicas.
    """
    if size > sets.wanted:
        return sets.wanted
    return size + min(max(sets.max_pods - _total(sets.all()), 0), sets.wanted - size)


def _shrink_old(sets: _ReplicaSets, new: ReplicaSet) -> None:
    """Scale down the old ReplicaSets, unavailable pods first. Upstream: reconcileOldReplicaSets."""
    old = [each for each in sets.all() if each.name != new.name]
    if not any(each.replicas for each in old):
        return
    new_available = sets.available(new)
    removable = _total(sets.all()) - sets.min_available - (new.replicas - new_available)
    if removable <= 0:
        return
    available = {r.name: sets.available(r) for r in old}
    spare = new_available + sum(available.values()) - sets.min_available
    sizes = {r.name: r.replicas for r in old}
    for replica_set in old:
        broken = sizes[replica_set.name] - available[replica_set.name]
        fewer = max(min(removable, broken), 0)
        sizes[replica_set.name] -= fewer
        removable -= fewer
    for replica_set in old:
        fewer = max(min(spare, sizes[replica_set.name]), 0)
        sizes[replica_set.name] -= fewer
        spare -= fewer
    for replica_set in old:
        sets.scale(replica_set, sizes[replica_set.name])


def _recreate(sets: _ReplicaSets) -> None:
    """Take one step of the Recreate strategy. Upstream: rolloutRecreate."""
    old = sets.old()
    shrunk = [r for r in old if sets.scale(r, 0)]
    if shrunk:
        return
    if any(not live.terminal for r in old for live in sets.world.store.pods_of(Owner.of(r))):
        return
    new = sets.new()
    if new is None:
        sets.create_new(sets.wanted)
    else:
        sets.scale(new, sets.wanted)


def _is_resized(sets: _ReplicaSets) -> bool:
    """Whether the Deployment's replicas have changed since its ReplicaSets were last scaled.

    Upstream: isScalingEvent.
    """
    wanted = str(sets.wanted)
    annotations = [r.metadata.annotations for r in sets.all() if r.replicas > 0]
    return any(note.get(DESIRED, wanted) != wanted for note in annotations)


def _scale_proportionally(sets: _ReplicaSets) -> None:
    """Distribute a change in the Deployment's replica count among its ReplicaSets.

    Only ReplicaSets that have pods take part. Upstream: scale.
    """
    every = sets.all()
    new = sets.new()
    wanted = sets.wanted
    active = [r for r in every if r.replicas > 0]
    if len(active) <= 1:
        only = active[0] if active else new or (every[-1] if every else None)
        if only is not None:
            sets.scale(only, wanted)
        return
    if new is not None and _is_saturated(sets, new):
        for replica_set in sets.old():
            sets.scale(replica_set, 0)
        return
    if sets.item.recreates:
        return
    sizes = _proportional_sizes(sets, active)
    for replica_set in active:
        if not sets.scale(replica_set, sizes[replica_set.name]):
            sets.annotate(replica_set)


def _is_saturated(sets: _ReplicaSets, new: ReplicaSet) -> bool:
    stated = new.metadata.annotations.get(DESIRED, "")
    return stated == str(sets.wanted) and new.replicas == sets.wanted == sets.available(new)


def _proportional_sizes(sets: _ReplicaSets, active: list[ReplicaSet]) -> Mapping[str, int]:
    """Return the size of each ReplicaSet after proportional scaling, by name.

    Replicas that are left over from rounding go to the largest ReplicaSet.
    """
    change = sets.max_pods - _total(active)
    # The largest first. Of equal ones the newest grows first, and the oldest shrinks first.
    by_age = active[::-1] if change > 0 else active
    by_size = sorted(by_age, key=lambda item: item.replicas, reverse=True)
    sizes = {}
    left = change
    for replica_set in by_size:
        part = _proportion_of(sets, replica_set, left) if left else 0
        sizes[replica_set.name] = replica_set.replicas + part
        left -= part
    largest = by_size[0].name
    sizes[largest] = max(sizes[largest] + left, 0)
    return sizes


def _proportion_of(sets: _ReplicaSets, replica_set: ReplicaSet, left: int) -> int:
    """Return how many replicas a ReplicaSet gains or loses when its Deployment is scaled.

    `left` is the part of the total change that is not yet assigned to a ReplicaSet, and limits the
    result.
    Upstream: GetReplicaSetProportion.
    """
    size = replica_set.replicas
    text = replica_set.metadata.annotations.get(MAXIMUM, "")
    before = max(parse_integer(text) or 0, 0)
    before = before or sum(live.active for live in sets.world.store.pods_of_workload(sets.owner))
    if sets.wanted == 0:
        part = -size
    elif before == 0:
        part = 0
    else:
        # Round half up, as Go's math.Round does for positive numbers.
        part = int(Fraction(size * sets.max_pods, before) + Fraction(1, 2)) - size
    return min(part, left) if left > 0 else max(part, left)
