"""Simulates the controllers of ReplicaSets and ReplicationControllers, which run identical pods.

They create missing pods and delete surplus ones in the `World`, the state of one simulation. Most
of this file decides which pods a scale-down deletes. That matters in a full cluster, where the
freed node decides whether the next pod of a rollout fits.

Upstream: pkg/controller/replicaset/replica_set.go, controller_utils.go ActivePodsWithRanks;
pkg/controller/replication/replication_controller.go (v1.35.4).
Differences: the restart counts of sidecars are ignored when choosing which pod to delete.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from itertools import takewhile

from kschedx.model.api.meta import Object, ObjectMeta, StringMap
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicaSetSpec, ReplicationController
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import replica_set_refusal
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.cluster.workloads.revisions import without_hash
from kschedx.replay.simulate.controllers.controller import Controller, cap_pods_to_create
from kschedx.replay.simulate.controllers.deletion_order import DeletionOrder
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
        active = world.store.active_pods_of(self.owner)
        missing = count - len(active)
        for _ in range(cap_pods_to_create(world, self.owner, len(active), max(missing, 0))):
            if self.template is None or not self.create_pod(self.template, {}):
                return
        if missing < 0:
            for live in choose_pods_to_delete(world, item, active, -missing):
                world.delete(live.key, why="one too many")


class ReplicaSetController(ReplicaController[ReplicaSet]):
    """Keeps as many pods as a ReplicaSet has replicas."""

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        return choose_pods_to_delete(self.world, self.item, active, count)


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
    if quotas:
        initial_sets = world.initial.snapshot.in_namespace(ReplicaSet, item.namespace).values()
        read_count = sum(
            not rs.metadata.uid.startswith(SIMULATED_UID_PREFIX) for rs in initial_sets
        )
    existing_count = world.store.replica_set_counts[item.namespace]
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


def choose_pods_to_delete(
    world: World, item: Object, active: Sequence[LivePod], count: int
) -> list[LivePod]:
    """Choose `count` of the active pods of the workload `item` to delete, in the order of deletion.

    Upstream: ActivePodsWithRanks.Less.
    """
    # The pods of all ReplicaSets of a Deployment count towards how crowded a node is.
    parent = owner_of(item.metadata)
    siblings = world.store.replica_sets_of(parent) if parent is not None else ()
    related = siblings or (Owner.of(item),)
    pods_per_node = Counter(
        [live.node for owner in related for live in world.store.active_pods_of(owner)]
    )
    phase_ranks = {"Pending": 0, "Unknown": 1, "Running": 2}

    def rank_of(live: LivePod) -> tuple[float, ...]:
        """Return the pod's sort key. The pod with the lowest key is deleted first."""
        return (
            bool(live.node),
            phase_ranks.get(live.pod.status.phase or "Running", 2),
            live.ready,
            live.deletion_cost,
            -pods_per_node.get(live.node, 0),
            _age_bucket(world, live.ready_since),
            -live.restarts,
            _age_bucket(world, live.created_at),
        )

    pods_by_rank: dict[tuple[float, ...], list[LivePod]] = {}
    for live in sorted(active, key=lambda live: live.key):
        pods_by_rank.setdefault(rank_of(live), []).append(live)
    chosen: list[LivePod] = []
    for _, equals in sorted(pods_by_rank.items()):
        still_needed = count - len(chosen)
        if still_needed >= len(equals):
            chosen += equals
        else:
            chosen += _choose_among_equals(world, item, equals, still_needed)
    return chosen


def _choose_among_equals(
    world: World, item: Object, equals: list[LivePod], count: int
) -> list[LivePod]:
    """Choose `count` pods to delete from `equals`, which the controller ranks equally.

    The pod with the lower uid is normally deleted first. Any order is possible for pods of exactly
    the same age. The same holds for pods that the simulation has created, because their uids are
    invented.
    """
    chosen: list[LivePod] = []
    # The simulation starts at second 0, so pods from the real cluster were created by then.
    with_real_uid = [live for live in equals if live.created_at <= 0 and live.pod.metadata.uid]
    with_real_uid.sort(key=lambda live: live.pod.metadata.uid)
    without_real_uid = [live for live in equals if live.created_at > 0 or not live.pod.metadata.uid]
    deletion_order = DeletionOrder(world, _replacement_pod(world, item))
    while len(chosen) < count:
        # The pod with the lowest uid, and the next ones as long as they have exactly its age.
        lowest_uids = takewhile(lambda live: _ages(live) == _ages(with_real_uid[0]), with_real_uid)
        candidates = sorted((*lowest_uids, *without_real_uid), key=lambda live: live.key)
        live = deletion_order.choose_next(candidates)
        if live in without_real_uid:
            without_real_uid.remove(live)
        else:
            with_real_uid.remove(live)
        chosen.append(live)
    return chosen


def _ages(live: LivePod) -> tuple[Seconds | None, Seconds]:
    return live.ready_since, live.created_at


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


def _age_bucket(world: World, since: Seconds | None) -> int:
    """Return the base-2 logarithm of the time that has passed since `since`.

    The ReplicaSet controller compares pod ages on this scale, and deletes younger pods first.
    """
    if since is None:  # the pod is not Ready, so it has no such age
        return 0
    age = world.now - since
    # Kubernetes takes the logarithm of the age in nanoseconds.
    return int(math.log2(age * 10**9)) if age > 0 else -1


class ReplicationManager(ReplicaController[ReplicationController]):
    """Keeps as many pods as a ReplicationController has replicas."""

    @property
    def template(self) -> PodTemplate | None:
        return self.item.spec.template
