"""ObjectStore: the pods and workloads of a simulated cluster, and who owns them."""

from __future__ import annotations

import copy
from collections import Counter

from kschedx.model.api.meta import Object, kind_name
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_table import PodTable


class ObjectStore:
    """The pods and workloads that the API server holds. Writes do not notify controllers."""

    def __init__(self, pods: PodTable) -> None:
        self.pods = pods
        self.workloads: dict[Owner, Workload] = {}
        self.daemon_sets: tuple[Owner, ...] = ()
        self.replica_set_counts = Counter[str]()
        """The number of ReplicaSets in each namespace."""
        self._replica_sets: dict[Owner, tuple[Owner, ...]] = {}
        self._parents: dict[Owner, Owner] = {}
        """The parents that no stored reference names: an operator's, or a deleted workload's."""
        self._top_owner_cache: dict[Owner, Owner] = {}

    def copy(self) -> ObjectStore:
        other = copy.copy(self)
        other.pods = self.pods.copy()
        other.workloads = dict(self.workloads)
        other._replica_sets = dict(self._replica_sets)
        other.replica_set_counts = self.replica_set_counts.copy()
        other._parents = dict(self._parents)
        other._top_owner_cache = {}
        return other

    def put_workload(self, item: Workload) -> None:
        owner = Owner.of(item)
        if item.holds_one_revision and owner not in self.workloads:
            self.replica_set_counts[owner.namespace] += 1
            if (parent := owner_of(item.metadata)) is not None:
                self._replica_sets[parent] = (*self.replica_sets_of(parent), owner)
        if item.one_per_node and owner not in self.workloads:
            self.daemon_sets += (owner,)
        self.workloads[owner] = item
        self._top_owner_cache.clear()
        if item.members:
            self.adopt(item, stateful_sets=False)

    def remove_workload(self, owner: Owner) -> None:
        """Remove a workload. Its pods still count towards its parent while they stop."""
        parent = self.parent_of(owner)
        if (item := self.workloads.pop(owner, None)) is None:
            return
        if item.holds_one_revision:
            self.replica_set_counts[owner.namespace] -= 1
        if parent is not None:
            self._parents[owner] = parent
        if (named := owner_of(item.metadata)) is not None:
            others = (each for each in self.replica_sets_of(named) if each != owner)
            self._replica_sets[named] = tuple(others)
        self.daemon_sets = tuple(each for each in self.daemon_sets if each != owner)

    def adopt(self, item: Workload, *, stateful_sets: bool) -> None:
        """Make an operator's workload the top owner of the pods of its `members`.

        A stored StatefulSet remains a workload of its own, unless `stateful_sets` is set.
        """
        owner = Owner.of(item)
        names = ((kind_name(each.api_version, each.kind), each.name) for each in item.members)
        members = {Owner(kind, item.namespace, name) for kind, name in names} - {owner}
        self._replica_sets[owner] = tuple(sorted(members))
        for member in members:
            if stateful_sets or member not in self.workloads:
                self._parents[member] = owner
        self._top_owner_cache.clear()

    def owner_of(self, owner: Owner) -> Owner | None:
        """Return the controller that a stored workload names, even if that one is not stored."""
        item = self.workloads.get(owner)
        return None if item is None else owner_of(item.metadata)

    def parent_of(self, owner: Owner) -> Owner | None:
        """Return the stored workload that controls `owner`; None if there is none."""
        if owner in self._parents:
            return self._parents[owner]
        parent = self.owner_of(owner)
        stored = self.workloads.get(parent) if parent is not None else None
        return parent if stored is not None and not stored.members else None

    def replica_sets_of(self, owner: Owner) -> tuple[Owner, ...]:
        """Return the ReplicaSets that an owner controls, even if the owner is not stored.

        For an operator's workload, return its `members`.
        """
        return self._replica_sets.get(owner, ())

    def with_replica_sets(self, owner: Owner) -> tuple[Owner, ...]:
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
        """Return the pod's topmost workload: a Deployment rather than its ReplicaSet."""
        return None if live.owner is None else self.top_owner(live.owner)

    def source_of(self, live: LivePod) -> Object:
        """Return the pod's topmost workload, or the pod itself if none is stored."""
        owner = self.workload_of(live)
        return self.workloads.get(owner, live.pod) if owner else live.pod

    def pods_of(self, owner: Owner) -> list[LivePod]:
        return self.pods.with_keys(sorted(self.pods.keys_of(owner)))

    def active_pods_of(self, owner: Owner) -> list[LivePod]:
        """Return an owner's pods that are neither finished nor being deleted, in any order."""
        return [live for live in self.pods.with_keys(self.pods.keys_of(owner)) if live.active]

    def pods_of_workload(self, owner: Owner) -> list[LivePod]:
        """Return the pods of a workload.

        For a Deployment, these are the pods of its ReplicaSets.
        """
        return [live for each in self._pod_owners(owner) for live in self.pods_of(each)]

    def count_pods_of_workload(self, owner: Owner) -> int:
        return sum(len(self.pods.keys_of(each)) for each in self._pod_owners(owner))

    def _pod_owners(self, owner: Owner) -> list[Owner]:
        kind = WORKLOADS_BY_NAME.get(owner.kind)  # the workload itself may not be stored
        stored = self.workloads.get(owner)
        if stored is not None and stored.members:
            return sorted(self.with_replica_sets(owner))
        if kind is not None and kind.uses_replica_sets:
            return sorted(self.replica_sets_of(owner))
        return [owner]

    def user_of(self, claim: PersistentVolumeClaim) -> str | None:
        """Return the key of a pod that still uses the PersistentVolumeClaim, if there is one.

        Pods that have ended do not count. While a pod uses the claim, the pvc-protection finalizer
        delays the claim's deletion.
        """
        for live in self.pods.in_namespace(claim.namespace):
            if not live.terminal:
                for volume in live.pod.spec.volumes:
                    if claim_name(live.pod, volume) == claim.name:
                        return live.key
        return None
