"""VolumeRestrictions: some disks and ReadWriteOncePod claims can be used by only one pod.

An inline disk, such as an EBS volume in the pod's spec, rejects the nodes on which another pod has
a conflicting mount of it. A ReadWriteOncePod claim that is in use rejects every node. Preemption
can help in both cases, so `update_state` follows the pods that a dry run removes.

Upstream: plugins/volumerestrictions/volume_restrictions.go (v1.35.4), PreFilter, AddPod, RemovePod,
Filter.
Differences: none. A preemption dry run compares claims by name and ignores their namespace, as
upstream does.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import ClassVar

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Volume
from kschedx.model.api.storage import READ_WRITE_ONCE_POD, PersistentVolumeClaim
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import ClaimNotFound
from kschedx.replay.engine.causes.room import ClaimInUse
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.shared.filters import disks_in_use, exclusive_disks


class _ExclusiveVolumes(Record):
    """The filter's state for one pod: its volumes that cannot be shared, and who uses them."""

    disks: tuple[Volume, ...]
    """The pod's inline disk volumes that can conflict with other pods on the same node."""
    claims: frozenset[str]
    """Names of the pod's ReadWriteOncePod claims."""
    uses: int
    """The number of times that other pods use this pod's ReadWriteOncePod claims.

    Like upstream, the initial count is one for each claim in use, even if several pods use that
    claim.
    """
    users: Mapping[str, tuple[str, ...]]
    """The pods that use each ReadWriteOncePod claim, by the claim's "namespace/name"."""
    removed_pods: frozenset[str] = frozenset()
    """Keys of the pods in `users` that a preemption dry run has removed."""


def claim_names(pod: PodView) -> Iterator[str]:
    """Yield the claim name of each of the pod's `persistentVolumeClaim` volumes.

    The claims of ephemeral volumes are not included.
    """
    for volume in pod.pod.spec.volumes:
        if volume.persistent_volume_claim is not None:
            yield volume.persistent_volume_claim.claim_name


def _find_claim_users(
    namespace: str, names: Collection[str], cluster: ClusterView
) -> dict[str, tuple[str, ...]]:
    """Return the sorted keys of the pods that use each named claim, by "namespace/name"."""
    users: dict[str, set[str]] = {name: set() for name in sorted(names)}
    if users:
        for pods in cluster.pods_in_namespace(namespace).values():
            for pod in pods:
                for name in claim_names(pod):
                    if name in users:
                        users[name].add(pod.key)
    return {f"{namespace}/{name}": tuple(sorted(keys)) for name, keys in users.items()}


class VolumeRestrictions(KubePlugin, ClaimFilter):
    """The plugin that rejects a node if another pod uses a volume that cannot be shared.

    Such volumes are ReadWriteOncePod claims and some inline disks.
    """

    name: ClassVar[str] = "VolumeRestrictions"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        disks = exclusive_disks(pod)
        names = dict.fromkeys(claim_names(pod))
        exclusive: set[str] = set()
        for name in names:
            key = f"{pod.namespace}/{name}"
            claim = cluster.snapshot.get(PersistentVolumeClaim, key)
            if claim is None and not cluster.snapshot.was_read(
                PersistentVolumeClaim, pod.namespace
            ):
                # The claims of this namespace were not read, so the result is unknown.
                return Prepared(
                    rejection_causes=(SnapshotLacks.for_object("PersistentVolumeClaim", key),)
                )
            if claim is None:
                return Prepared(rejection_causes=(ClaimNotFound(key),))
            if READ_WRITE_ONCE_POD in claim.spec.access_modes:
                exclusive.add(name)
        users = _find_claim_users(pod.namespace, exclusive, cluster)
        # However many pods use a claim, upstream starts with one use for each claim.
        uses = sum(bool(pods) for pods in users.values())
        if not disks and not uses:
            return SKIP
        return Prepared(_ExclusiveVolumes(disks, frozenset(exclusive), uses, users))

    def prepare_for_unread_nodes(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Check the claims, as a missing or taken one keeps the pod off every node."""
        prepared = self.prepare(pod, cluster)
        return (
            prepared
            if prepared.rejection_causes or (prepared.state and prepared.state.uses)
            else SKIP
        )

    def filter(self, state: _ExclusiveVolumes, node: NodeView) -> Iterable[Cause]:
        conflicts = list(disks_in_use(state.disks, node))
        # Disk conflicts are reported first. Without `uses`, no ReadWriteOncePod claim is taken.
        if conflicts or state.uses <= 0:
            return conflicts
        in_use = []
        for claim, pod_keys in state.users.items():
            remaining_users = tuple(key for key in pod_keys if key not in state.removed_pods)
            if remaining_users:
                in_use.append(ClaimInUse(claim, remaining_users))
        # If no known user remains, the use comes from a pod that `update_state` has added.
        return in_use or [ClaimInUse(claim, ()) for claim in state.users]

    def update_state(
        self,
        state: _ExclusiveVolumes,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> _ExclusiveVolumes:
        """Return the state after adding pods to the node and removing pods from it."""
        if not state.claims:
            return state
        added_uses = sum(name in state.claims for pod in added for name in claim_names(pod))
        removed_uses = sum(name in state.claims for pod in removed for name in claim_names(pod))
        if not added_uses and not removed_uses:
            return state
        removed_pods = state.removed_pods | {pod.key for pod in removed}
        removed_pods -= {pod.key for pod in added}
        return replace(
            state, uses=state.uses + added_uses - removed_uses, removed_pods=removed_pods
        )
