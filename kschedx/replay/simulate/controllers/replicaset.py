"""Simulates the controllers of ReplicaSets and ReplicationControllers, which run identical pods.

They create missing pods and delete surplus ones in the `World`, the state of one simulation. Much
of this file decides which pods a scale-down deletes. That matters in a full cluster, where the
freed node decides whether the next pod of a rollout fits.

Upstream: pkg/controller/replicaset/replica_set.go;
pkg/controller/replication/replication_controller.go (v1.35.4).
Differences: see `deletion_ranks.py`.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter

from kschedx.model.api.meta import Object, ObjectMeta, StringMap
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicaSetSpec, ReplicationController
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import replica_set_refusal
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.cluster.workloads.revisions import without_hash
from kschedx.replay.simulate.controllers.controller import Controller, cap_pods_to_create
from kschedx.replay.simulate.controllers.deletion_order import DeletionOrder
from kschedx.replay.simulate.controllers.deletion_ranks import DeletionRanks, RankedPod
from kschedx.replay.simulate.controllers.templates import reference_to
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


class ReplicaController[W: Workload](Controller[W]):
    """The base class of controllers that keep a set number of pods, as a ReplicaSet does.

    The pods get generated names.
    """

    @property
    def template(self) -> PodTemplate | None:
        """The template for new pods; None if there is none, so that no pod can be created."""
        return self.item.template

    def sync(self) -> None:
        self.scale_to(self.desired_pods())

    def scale_to(self, count: int) -> None:
        """Create or delete pods, so that this many are active."""
        world = self.world
        item = self.item
        active = world.store.tally_of(self.owner).active
        missing = count - active
        for _ in range(cap_pods_to_create(world, self.owner, active, max(missing, 0))):
            if self.template is None or not self.create_pod(self.template, {}):
                return
        if missing < 0:
            for live in choose_pods_to_delete(world, item, -missing):
                world.delete(live.key, why="one too many")


class ReplicaSetController(ReplicaController[ReplicaSet]):
    """Keeps as many pods as a ReplicaSet has replicas."""

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        return choose_pods_to_delete(self.world, self.item, count)


def replica_sets_by_age(world: World, owner: Owner) -> list[ReplicaSet]:
    """Return the ReplicaSets of a workload, the oldest first."""
    items = (world.store.workloads[child] for child in world.store.replica_sets_of(owner))
    replica_sets = [item for item in items if isinstance(item, ReplicaSet)]
    return sorted(
        replica_sets, key=lambda item: (item.metadata.creation_timestamp or "", item.name)
    )


def create_replica_set(
    world: World, item: Rollable, template: PodTemplate, size: int, set_annotations: StringMap
) -> None:
    """Create a ReplicaSet with `size` replicas for a workload, unless a quota forbids it.

    The template must already have the workload's revision label.
    """
    quotas = world.snapshot.in_namespace(ResourceQuota, item.namespace).values()
    # A quota may report more ReplicaSets than were read from the cluster. Those count too.
    read_count = 0
    existing_count = world.store.replica_set_counts[item.namespace]
    if quotas:
        initial_sets = world.initial.snapshot.in_namespace(ReplicaSet, item.namespace).values()
        read_count = sum(
            not rs.metadata.uid.startswith(SIMULATED_UID_PREFIX) for rs in initial_sets
        )
        existing_count += sum(map(world.lacks_retired, initial_sets))
    refusal = replica_set_refusal(item.namespace, existing_count, quotas, read_count)
    if refusal is not None:
        world.blocked.record_refusal(Owner.of(item), refusal)
        return
    name = f"{item.name}-{template.metadata.labels[item.revision_label]}"
    metadata = ObjectMeta(
        name=name,
        namespace=item.namespace,
        uid=f"{SIMULATED_UID_PREFIX}{name}",
        labels=template.metadata.labels,
        annotations=set_annotations,
        owner_references=(reference_to(item),),
        creation_timestamp=world.timestamp(),
    )
    spec = ReplicaSetSpec(size, item.min_ready_seconds, item.selector, template)
    world.set_workload(ReplicaSet(metadata=metadata, spec=spec))


def choose_pods_to_delete(world: World, item: Object, count: int) -> list[LivePod]:
    """Choose `count` of the active pods of the workload `item`, in the order of their deletion."""
    store = world.store
    # The pods of all ReplicaSets of a Deployment count towards how crowded a node is.
    parent = owner_of(item.metadata)
    siblings = store.replica_sets_of(parent) if parent is not None else ()
    related = filter(store.pods.keys_of, siblings or (Owner.of(item),))
    related_pods = [store.tally_of(owner).active_by_node for owner in related]

    chosen: list[LivePod] = []
    for equals in store.index_of(DeletionRanks, Owner.of(item)).tiers(related_pods, world.now):
        still_needed = count - len(chosen)
        if still_needed < len(equals):
            return chosen + _choose_among_equals(world, item, equals, still_needed)
        chosen += [pod.live for pod in equals]
    return chosen


def _choose_among_equals(
    world: World, item: Object, equals: list[RankedPod], count: int
) -> list[LivePod]:
    """Choose `count` pods to delete from `equals`, which rank equally and are sorted by key.

    The pod with the lower uid is normally deleted first. Any order is possible for pods of exactly
    the same age. The same holds for pods that the simulation has created, because their uids are
    invented.
    """
    by_uid = sorted(equals, key=attrgetter("real_uid"))
    without_uid = bisect_left(by_uid, x=True, key=lambda pod: bool(pod.real_uid))
    # The candidates are those pods, the one with the lowest uid, and the next ones of its age.
    candidates = [pod.live for pod in by_uid[:without_uid]]
    same_ages = groupby(by_uid[without_uid:], key=attrgetter("ready_since", "created_at"))
    lowest_uids: dict[str, LivePod] = {}
    key_of = attrgetter("key")
    deletion_order = DeletionOrder(world, _replacement_pod(world, item))
    chosen: list[LivePod] = []
    while len(chosen) < count:
        if not lowest_uids:
            _, same_age = next(same_ages, (None, ()))
            lowest_uids = {pod.key: pod.live for pod in same_age}
            candidates += lowest_uids.values()
            candidates.sort(key=key_of)
        live = deletion_order.choose_next(candidates)
        del candidates[bisect_left(candidates, live.key, key=key_of)]
        lowest_uids.pop(live.key, None)
        chosen.append(live)
    return chosen


def _replacement_pod(world: World, item: Object) -> PodView | None:
    """Return the new pod that a Deployment creates in place of a pod of this ReplicaSet.

    Returns None if the ReplicaSet is only being scaled down and not replaced.
    """
    owner = owner_of(item.metadata)
    parent = world.store.workloads.get(owner) if owner is not None else None
    if parent is None or not parent.uses_replica_sets or not isinstance(item, ReplicaSet):
        return None
    if without_hash(item.spec.template) == parent.template:
        return None  # this is the newest ReplicaSet
    return world.cluster.view(world.admission.next_pod_of(parent))


class ReplicationManager(ReplicaController[ReplicationController]):
    """Keeps as many pods as a ReplicationController has replicas."""

    @property
    def template(self) -> PodTemplate | None:
        return self.item.spec.template
