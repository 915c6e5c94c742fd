"""Applied: the cluster after the manifests, played until it stands still.

New workloads, bare pods and other sizes are written at once; controllers, API server, scheduler
and kubelets then act as in a rollout, so that all of them share the room. Changed templates are
not written here: each is a rollout of its own, played on what this has come to.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property

from kschedx.api.change import replaced
from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.api.record import Record, replace
from kschedx.api.release import Release
from kschedx.api.storage import PersistentVolume, PersistentVolumeClaim, PersistentVolumeStatus
from kschedx.api.workloads import Job
from kschedx.cluster.clock import Timing
from kschedx.cluster.ownership import WORKLOADS
from kschedx.cluster.pod_creation import Refusal, admitted, next_pod_of, refusals
from kschedx.cluster.references import ObjectName
from kschedx.cluster.replicas import pods_of_job
from kschedx.gate.delivery import Delivery
from kschedx.gate.targets import (
    CHANGED,
    NEW,
    SAME,
    SCALED,
    WITH_PODS,
    Target,
    needs_the_same,
    only_grows,
)
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.scenarios.rollout.on_delete import change_and_delete
from kschedx.simulate.scenarios.rollout.room_to_spare import RoomToSpare
from kschedx.simulate.simulation import Simulation
from kschedx.simulate.world import World
from kschedx.snapshot import kinds
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.admission.defaults import defaulted, with_defaults
from kschedx.snapshot.snapshot import Snapshot, key_of

_PLAYED = frozenset({*WITH_PODS, PersistentVolumeClaim})
"""Kinds that the simulation creates, as controllers act on them."""


class _AppliedWorld(World):
    """A world in which a DaemonSet's controller does not run again when one of its pods is Ready."""

    def make_ready(self, live: LivePod) -> None:
        super().make_ready(live)
        if live.owner is not None and live.owner.kind == "DaemonSet":
            self.dirty.pop(live.owner, None)


class Applied(Record, dict=True):
    """What applying the manifests comes to."""

    delivery: Delivery
    with_non_workloads: Snapshot
    """Today's cluster with the deletions, and with everything of the manifests that has no pods."""
    refused: Mapping[ObjectName, tuple[Refusal, ...]]
    """What the API server would not take."""
    world: World
    """At the end; not to be changed any more."""
    control_plane: ControlPlane
    settled: bool
    """Events came to an end."""
    with_fixes: bool
    """Whether to search fixes. Findings that are only compared with others need none."""

    @property
    def before(self) -> Snapshot:
        return self.delivery.before

    @property
    def targets(self) -> tuple[Target, ...]:
        return self.delivery.targets

    @property
    def manifest_budgets(self) -> tuple[PodDisruptionBudget, ...]:
        return tuple(self.delivery.manifests.objects.all(PodDisruptionBudget).values())

    def pods(self, target: Target) -> list[LivePod]:
        """The target's pods at the end, by name."""
        if target.pod:
            live = self.world.pods.get(key_of(target.item))
            return [] if live is None else [live]
        return self.world.pods_of_workload(target.owner)

    @cached_property
    def by_pod(self) -> Mapping[str, Target]:
        """Pod key -> the target that it belongs to."""
        return {live.key: target for target in self.targets for live in self.pods(target)}

    @property
    def new_or_scaled(self) -> Iterator[Target]:
        """Targets whose pods were placed here."""
        for target in self.targets:
            if target.change in (NEW, SCALED) and target.shown not in self.refused:
                yield target

    @property
    def changed(self) -> Iterator[Target]:
        """Targets whose change is a rollout."""
        for target in self.targets:
            if target.change == CHANGED and target.shown not in self.refused:
                yield target

    @cached_property
    def after(self) -> Snapshot:
        """The cluster at the end as a snapshot."""
        world = self.world
        objects: dict[type[Object], dict[str, Object]] = {kind: {} for kind in WORKLOADS}
        for item in world.workloads.values():
            objects[type(item)][key_of(item)] = item
        pods: dict[str, Object] = {key: _as_stored(live) for key, live in world.pods.items()}
        return replace(world.snapshot, objects={**world.snapshot.objects, **objects, Pod: pods})

    @cached_property
    def rolled_out(self) -> Applied:
        """The same once the changed workloads have rolled out, as far as they get."""
        rolling = [target for target in self.changed if not needs_the_same(target)]
        return _simulated(self, rolling) if rolling else self

    @cached_property
    def for_new_pods(self) -> Applied:
        """This, or `rolled_out` if rollouts free what new pods need, and do not need it themselves."""
        if self._all_run(self.new_or_scaled) or all(map(only_grows, self.changed)):
            return self
        return self.rolled_out if self.rolled_out._all_run(self.changed) else self

    def _all_run(self, targets: Iterable[Target]) -> bool:
        """Whether all their pods exist and are Ready."""
        blocked = set(map(self.world.top_owner, self.world.blocked.reasons))
        return all(
            target.owner not in blocked and all(live.ready for live in self.pods(target))
            for target in targets
        )

    @cached_property
    def room_to_spare(self) -> RoomToSpare:
        """Proofs for the rollouts that need no simulation."""
        return RoomToSpare(self.control_plane, self.after)


def _as_stored(live: LivePod) -> Pod:
    """The pod with a condition that says whether it is Ready, where the run has changed that."""
    pod = live.pod
    condition = pod.condition("Ready")
    if not live.ready or condition is None or condition.status == "True":
        return pod
    return replaced(pod, status=replaced(pod.status, conditions=()))


def apply(delivery: Delivery, control_plane: ControlPlane, *, with_fixes: bool = True) -> Applied:
    """Create the manifests' objects in the cluster and play until nothing changes any more."""
    release = control_plane.server
    written = with_objects_of(delivery, release)
    admission = Admission(written, release)
    refused = {}
    for target in delivery.targets:
        if target.change != SAME:
            why = tuple(refusals(next_pod_of(target.item, admission), admission))
            if why:
                refused[target.shown] = why
    world = _AppliedWorld(control_plane, written, Timing())
    start = Applied(
        delivery, written, refused, world, control_plane, settled=True, with_fixes=with_fixes
    )
    return _simulated(start)


def _simulated(start: Applied, rolling: Sequence[Target] = ()) -> Applied:
    """`rolling`: changed workloads that are written too, after the new ones."""
    control_plane, release = start.control_plane, start.control_plane.server
    world = (
        _AppliedWorld(control_plane, start.with_non_workloads, Timing()) if rolling else start.world
    )
    claims = start.delivery.manifests.objects.all(PersistentVolumeClaim).values()
    world.create_claims(defaulted(claim, release) for claim in claims)
    simulation = Simulation(world)
    simulation.start()
    new = list(start.new_or_scaled)
    jobs = {t.owner: pods_of_job(t.item) for t in new if isinstance(t.item, Job)}
    world.active_at_first = {**world.active_at_first, **jobs}
    admission = Admission(start.with_non_workloads, release)
    for target in new:
        if isinstance(target.item, Pod):
            world.create(admitted(target.item, admission, f"applied-{target.item.key}"), None)
    smaller = [t for t in start.targets if t.change == SAME and t.item is not t.before]
    simulation.change(target.item for target in (*smaller, *new) if not target.pod)
    simulation.run()
    if rolling:
        change_and_delete(simulation, [target.item for target in rolling])
        simulation.run()
    return replace(start, world=world, settled=simulation.settled)


def with_objects_of(delivery: Delivery, server: Release) -> Snapshot:
    """Today's cluster with the deletions, and with the new objects on which no controller acts."""
    today, new_objects = delivery.cluster, with_defaults(delivery.manifests.objects, server)
    unread = {kind.name for kind in kinds.ALL if not today.read(kind.type)}
    snapshot = replace(today, unread=today.unread | unread)
    for kind, items in new_objects.objects.items():
        if kind not in _PLAYED:
            written = [_over(today.get(kind, key), item) for key, item in items.items()]
            snapshot = snapshot.with_objects(written)
    return snapshot


def _over(before: Object | None, item: Object) -> Object:
    """The item applied over an existing object, which keeps its status and its metadata."""
    if before is None:
        if isinstance(item, PersistentVolume) and not item.status.phase:
            return replaced(item, status=PersistentVolumeStatus(phase="Available"))
        return item
    if isinstance(item, PodDisruptionBudget | ResourceQuota) and type(item) is type(before):
        return replaced(before, spec=item.spec)
    return before if hasattr(item, "status") else item
