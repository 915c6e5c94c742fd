"""Holds the pods and workloads of a simulated cluster, and knows which controls which.

Simulated controllers read and write this store in place of an API server. An `Owner` is the kind,
namespace and name of a workload, and a `LivePod` is the current state of a pod. A custom resource
of an operator is stored as a workload too. Its `direct_pod_owners` are the direct owners of its
pods, such as the StatefulSets of a database cluster.
"""

import copy
from collections import Counter
from typing import Any

from kschedx.model.api.meta import Object, kind_name
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_index import PodIndex, PodTally
from kschedx.replay.simulate.pod_table import PodTable


class ObjectStore:
    """The pods and workloads of one simulation. Writing to the store notifies no controller."""

    def __init__(self, pods: PodTable) -> None:
        self.pods = pods
        self.workloads: dict[Owner, Workload] = {}
        self.daemon_sets: tuple[Owner, ...] = ()
        """The stored workloads that run one pod on each node."""
        self.replica_set_counts = Counter[str]()
        """The number of ReplicaSets in each namespace."""
        self._replica_sets: dict[Owner, tuple[Owner, ...]] = {}
        """Each workload's ReplicaSets, or the `direct_pod_owners` of an operator's workload."""
        self._parents: dict[Owner, Owner] = {}
        """The parent of each workload for which no stored owner reference gives it.

        These workloads are the members of an operator's workload, and those that were deleted.
        """
        self._top_owner_cache: dict[Owner, Owner] = {}
        self._owner_cache: dict[Owner, Owner | None] = {}
        self._pod_indexes: dict[tuple[type[PodIndex], Owner], Any] = {}

    def copy(self) -> ObjectStore:
        """Return a store with the same contents that can be changed independently."""
        other = copy.copy(self)
        other.pods = self.pods.copy()
        other.workloads = dict(self.workloads)
        other._replica_sets = dict(self._replica_sets)
        other.replica_set_counts = self.replica_set_counts.copy()
        other._parents = dict(self._parents)
        other._top_owner_cache = {}
        other._owner_cache = {}
        other._pod_indexes = {}
        return other

    def put_workload(self, item: Workload) -> None:
        """Create or replace a workload, and update the indexes."""
        owner = Owner.of(item)
        if item.holds_one_revision and owner not in self.workloads:  # a new ReplicaSet
            self.replica_set_counts[owner.namespace] += 1
            if (parent := owner_of(item.metadata)) is not None:
                self._replica_sets[parent] = (*self.replica_sets_of(parent), owner)
        if item.one_per_node and owner not in self.workloads:
            self.daemon_sets += (owner,)
        self.workloads[owner] = item
        self._owner_cache.pop(owner, None)
        self._top_owner_cache.clear()
        if item.direct_pod_owners:
            self.adopt(item, stateful_sets=False)

    def remove_workload(self, owner: Owner) -> None:
        """Remove a workload. Its pods still count towards its parent while they stop."""
        parent = self.parent_of(owner)
        if (item := self.workloads.pop(owner, None)) is None:
            return
        self._owner_cache.pop(owner, None)
        if item.holds_one_revision:
            self.replica_set_counts[owner.namespace] -= 1
        if parent is not None:
            self._parents[owner] = parent
        if (controller := owner_of(item.metadata)) is not None:
            siblings = (other for other in self.replica_sets_of(controller) if other != owner)
            self._replica_sets[controller] = tuple(siblings)
        self.daemon_sets = tuple(other for other in self.daemon_sets if other != owner)

    def adopt(self, item: Workload, *, stateful_sets: bool) -> None:
        """Make an operator's workload the top owner of the pods of its `direct_pod_owners`.

        A stored StatefulSet remains a workload of its own, unless `stateful_sets` is set.
        """
        owner = Owner.of(item)
        referenced = {
            Owner(kind_name(reference.api_version, reference.kind), item.namespace, reference.name)
            for reference in item.direct_pod_owners
        }
        members = referenced - {owner}  # some custom resources own their pods directly
        self._replica_sets[owner] = tuple(sorted(members))
        for member in members:
            if stateful_sets or member not in self.workloads:
                self._parents[member] = owner
        self._top_owner_cache.clear()

    def owner_of(self, owner: Owner) -> Owner | None:
        """Return the controller in the owner references of the stored workload `owner`.

        That controller need not be stored. Return None if `owner` has none, or is not stored.
        """
        if owner not in self._owner_cache:
            item = self.workloads.get(owner)
            self._owner_cache[owner] = None if item is None else owner_of(item.metadata)
        return self._owner_cache[owner]

    def parent_of(self, owner: Owner) -> Owner | None:
        """Return the stored workload that controls `owner`; None if there is none."""
        if owner in self._parents:
            return self._parents[owner]
        parent = self.owner_of(owner)
        stored = self.workloads.get(parent) if parent is not None else None
        # An operator's workload is the parent only of what `adopt` has put into `_parents`.
        return parent if stored is not None and not stored.direct_pod_owners else None

    def replica_sets_of(self, owner: Owner) -> tuple[Owner, ...]:
        """Return the ReplicaSets that an owner controls, even if the owner is not stored.

        For an operator's workload, return its `direct_pod_owners`.
        """
        return self._replica_sets.get(owner, ())

    def with_replica_sets(self, owner: Owner) -> tuple[Owner, ...]:
        """Return `owner` itself, followed by `replica_sets_of(owner)`."""
        return (owner, *self.replica_sets_of(owner))

    def top_owner(self, owner: Owner) -> Owner:
        """Return the workload that controls `owner`, such as the Deployment of a ReplicaSet.

        Return `owner` itself if the store has no such workload.
        """
        top = self._top_owner_cache.get(owner)
        if top is None:
            top = self._top_owner_cache[owner] = self.parent_of(owner) or owner
        return top

    def workload_of(self, live: LivePod) -> Owner | None:
        """Return the pod's topmost workload, such as a Deployment; None if it has no controller."""
        return None if live.owner is None else self.top_owner(live.owner)

    def workload_or_pod_of(self, live: LivePod) -> Object:
        """Return the pod's topmost workload, or the pod itself if none is stored."""
        owner = self.workload_of(live)
        return self.workloads.get(owner, live.pod) if owner else live.pod

    def pods_of(self, owner: Owner) -> list[LivePod]:
        """Return the pods that `owner` controls directly, sorted by key."""
        return self.pods.of_owner(owner)

    def active_pods_of(self, owner: Owner) -> list[LivePod]:
        """Return an owner's pods that are neither finished nor being deleted, in any order."""
        return [live for live in self.pods.with_keys(self.pods.keys_of(owner)) if live.active]

    def index_of[I: PodIndex](self, kind: type[I], owner: Owner) -> I:
        """Return an up-to-date index of an owner's pods. It is built on first use."""
        index: I | None = self._pod_indexes.get((kind, owner))
        if index is None:
            index = self._pod_indexes[kind, owner] = kind(self.pods, owner)
        index.catch_up()
        return index

    def tally_of(self, owner: Owner) -> PodTally:
        """Return the numbers of the pods that `owner` controls directly, until one changes."""
        return self.index_of(PodTally, owner)

    def tallies_of_workload(self, owner: Owner) -> list[PodTally]:
        """Return a tally for each direct controller of a workload's pods."""
        return list(map(self.tally_of, self.pod_owners(owner)))

    def pods_of_workload(self, owner: Owner) -> list[LivePod]:
        """Return the pods of a workload.

        For a Deployment, these are the pods of its ReplicaSets.
        """
        return [live for pod_owner in self.pod_owners(owner) for live in self.pods_of(pod_owner)]

    def count_pods_of_workload(self, owner: Owner) -> int:
        return sum(len(self.pods.keys_of(pod_owner)) for pod_owner in self.pod_owners(owner))

    def pod_owners(self, owner: Owner) -> list[Owner]:
        """Return the direct controllers of a workload's pods, such as its ReplicaSets."""
        kind = WORKLOADS_BY_NAME.get(owner.kind)  # the workload itself may not be stored
        stored = self.workloads.get(owner)
        if stored is not None and stored.direct_pod_owners:
            return sorted(self.with_replica_sets(owner))
        if kind is not None and kind.uses_replica_sets:
            return sorted(self.replica_sets_of(owner))
        return [owner]

    def pod_using_claim(
        self, claim: PersistentVolumeClaim, *, or_waiting: bool = False
    ) -> str | None:
        """Return the key of a pod that still uses the PersistentVolumeClaim, if there is one.

        While a pod uses the claim, the pvc-protection finalizer delays the claim's deletion. Pods
        that have ended do not count, and those without a node only with `or_waiting`.
        """
        for live in self.pods.in_namespace(claim.namespace):
            if (or_waiting or live.pod.spec.node_name) and not live.terminal:
                for volume in live.pod.spec.volumes:
                    if claim_name(live.pod, volume) == claim.name:
                        return live.key
        return None
