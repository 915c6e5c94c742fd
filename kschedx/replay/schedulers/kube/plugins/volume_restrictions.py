"""VolumeRestrictions: some disks and ReadWriteOncePod claims can be used by only one pod.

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
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import ClaimNotFound
from kschedx.replay.engine.causes.room import ClaimInUse
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.shared.filters import disks_in_use, exclusive_disks


class _ExclusiveVolumes(Record):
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
    gone: frozenset[str] = frozenset()
    """Keys of the pods in `users` that a preemption dry run has removed."""


def claim_names(pod: PodView) -> Iterator[str]:
    """Yield the claim name of each of the pod's `persistentVolumeClaim` volumes.

    The claims of ephemeral volumes are not included.
    """
    for volume in pod.pod.spec.volumes:
        if volume.persistent_volume_claim is not None:
            yield volume.persistent_volume_claim.claim_name


def _users(
    namespace: str, names: Collection[str], cluster: ClusterView
) -> dict[str, tuple[str, ...]]:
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
            if claim is None and not cluster.snapshot.read(PersistentVolumeClaim, pod.namespace):
                lacks = SnapshotLacks.named("PersistentVolumeClaim", key)
                return Prepared(rejects=(lacks,))
            if claim is None:
                return Prepared(rejects=(ClaimNotFound(key),))
            if READ_WRITE_ONCE_POD in claim.spec.access_modes:
                exclusive.add(name)
        users = _users(pod.namespace, exclusive, cluster)
        # However many pods use it, upstream starts with one use for each claim.
        uses = sum(bool(pods) for pods in users.values())
        if not disks and not uses:
            return SKIP
        return Prepared(_ExclusiveVolumes(disks, frozenset(exclusive), uses, users))

    def filter(self, state: _ExclusiveVolumes, node: NodeView) -> Iterable[Cause]:
        conflicts = list(disks_in_use(state.disks, node))
        if conflicts or state.uses <= 0:
            return conflicts
        left = {
            claim: tuple(key for key in pods if key not in state.gone)
            for claim, pods in state.users.items()
        }
        in_use = [ClaimInUse(claim, pods) for claim, pods in left.items() if pods]
        return in_use or [ClaimInUse(claim, ()) for claim in left]

    def update_state(
        self,
        state: _ExclusiveVolumes,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> _ExclusiveVolumes:
        if not state.claims:
            return state
        more = sum(name in state.claims for pod in added for name in claim_names(pod))
        fewer = sum(name in state.claims for pod in removed for name in claim_names(pod))
        if not more and not fewer:
            return state
        gone = (state.gone | {pod.key for pod in removed}) - {pod.key for pod in added}
        return replace(state, uses=state.uses + more - fewer, gone=gone)
