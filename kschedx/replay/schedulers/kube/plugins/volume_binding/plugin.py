"""VolumeBinding: a node must be able to access bound volumes and to bind the unbound claims.

This plugin explains why a pod's PersistentVolumeClaims keep it off a node. `prepare` finds the
problems that rule out all nodes, such as a missing claim. `filter` then checks one node, and
reports for example that a bound volume is in another zone. A "waiting" claim is an unbound claim
whose StorageClass has the binding mode WaitForFirstConsumer.

Upstream: plugins/volumebinding/volume_binding.go, binder.go (v1.35.4), PreFilter, Filter,
FindPodVolumes; Score and scorer.go of v1.37.2.
Differences: all claims that fail for the same reason are reported, whereas upstream stops at the
first. When scoring, a CSIStorageCapacity without a `capacity` counts as full. Upstream crashes in
that case.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.base.record import Record, field
from kschedx.model.api.node import Node
from kschedx.model.api.plugin_args import VolumeBindingArgs, invalid_args_error, read_args
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import SelectorError
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    CSINode,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.storage.claims import claim_name, is_claim_made_for, storage_class_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.claims import (
    ClaimBeingDeleted,
    ClaimLost,
    ClaimNotBound,
    ClaimNotFound,
    ClaimOfAnotherPod,
    EphemeralClaimPending,
)
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, CycleError, Prepared, ScorePlugin
from kschedx.replay.schedulers.kube.csi_migration import TranslationError
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.plugins.volume_binding.claims import (
    BoundClaim,
    BoundClaims,
    ChosenVolumes,
    WaitingClaim,
    choose_volumes,
    is_bound,
    waiting_claims,
)
from kschedx.replay.schedulers.kube.resource_scoring import parse_utilization_shape
from kschedx.replay.schedulers.shared.utilization import UtilizationShape

_PHASE_LOST: Final = "Lost"
"""The phase of a claim whose bound volume no longer exists."""
DEFAULT_SHAPE: Final = UtilizationShape(((0, 100), (100, 0)))
"""The default function from storage utilization to score.

It prefers nodes with the most free storage.
"""


class PodClaims(Record):
    """All PersistentVolumeClaims of a pod. A claim used by two of its volumes appears twice."""

    bound: BoundClaims
    waiting: tuple[WaitingClaim, ...]
    """The unbound claims that get a volume only once the pod has a node."""
    results: dict[str, tuple[Node, list[Cause], ChosenVolumes]] = field(default_factory=dict)
    """A cache of (node, reasons to reject it, volumes chosen there), by node name.

    The dry runs of preemption reuse these results, because they do not depend on other pods.
    """


class VolumeBinding(KubePlugin, ClaimFilter, ScorePlugin):
    """The plugin that rejects nodes where the pod's claims cannot get or access a volume."""

    name: ClassVar[str] = "VolumeBinding"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    shape: UtilizationShape = DEFAULT_SHAPE

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        settings = read_args(VolumeBindingArgs, cls.name, args)
        if settings.bind_timeout_seconds < 0:
            raise invalid_args_error(cls.name, "bindTimeoutSeconds is negative")
        if not settings.shape:
            return cls(release)
        if not release.enabled("StorageCapacityScoring"):
            raise invalid_args_error(cls.name, "shape needs feature gate StorageCapacityScoring")
        return cls(release, parse_utilization_shape(cls.name, settings.shape))

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        claims: list[PersistentVolumeClaim] = []
        for volume in pod.pod.spec.volumes:
            name = claim_name(pod.pod, volume)
            if name is None:  # the volume does not use a claim
                continue
            key = f"{pod.namespace}/{name}"
            claim = cluster.snapshot.get(PersistentVolumeClaim, key)
            ephemeral = volume.persistent_volume_claim is None
            if claim is None and not cluster.snapshot.was_read(
                PersistentVolumeClaim, pod.namespace
            ):
                # The snapshot does not include this namespace's claims, so the claim may exist.
                unread = SnapshotLacks.for_object("PersistentVolumeClaim", key)
                return Prepared(rejection_causes=(unread,))
            if claim is None:
                missing = EphemeralClaimPending(key) if ephemeral else ClaimNotFound(key)
                return Prepared(rejection_causes=(missing,))
            unusable = _why_unusable(key, claim, pod, ephemeral=ephemeral)
            if unusable is not None:
                return Prepared(rejection_causes=(unusable,))
            claims.append(claim)
        return self._classify_claims(claims, cluster) if claims else SKIP

    def _classify_claims(
        self, claims: Sequence[PersistentVolumeClaim], cluster: ClusterView
    ) -> Prepared:
        """Split the claims into bound claims and unbound WaitForFirstConsumer claims.

        If a claim is neither, the pod is rejected on all nodes.
        Upstream: GetPodVolumeClaims.
        """
        snapshot = cluster.snapshot
        bound: list[PersistentVolumeClaim] = []
        waiting: list[tuple[PersistentVolumeClaim, StorageClass]] = []
        problems: list[Cause] = []
        for claim in claims:
            if is_bound(claim):
                bound.append(claim)
                continue
            name = storage_class_name(claim)
            storage_class = snapshot.get(StorageClass, name) if name else None
            if storage_class is not None and storage_class.volume_binding_mode is None:
                raise CycleError(
                    f'running PreFilter plugin "{self.name}": '
                    f'VolumeBindingMode not set for StorageClass "{name}"'
                )
            # A claim that already names a volume must be bound first, whatever its binding mode.
            volume_name = claim.spec.volume_name
            binding_mode_is_unknown = (
                not volume_name
                and not snapshot.was_read(StorageClass)
                and (name or claim.uses_default_class)
            )
            if binding_mode_is_unknown:
                problems.append(
                    SnapshotLacks.for_object("StorageClass", name or "that is the default")
                )
            elif (
                storage_class is not None
                and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
                and not volume_name
            ):
                waiting.append((claim, storage_class))
            else:
                key = f"{claim.namespace}/{claim.name}"
                problems.append(ClaimNotBound(key, name, storage_class is not None, volume_name))
        if problems:
            # If one claim certainly blocks the pod, those that could not be checked do not matter.
            # The certain causes are those with an outcome above NOT_CHECKED.
            certain = [cause for cause in problems if cause.outcome > FilterResult.NOT_CHECKED]
            return Prepared(rejection_causes=tuple(dict.fromkeys(certain or problems)))
        return Prepared(
            PodClaims(
                BoundClaims(
                    tuple(BoundClaim.of(claim, snapshot) for claim in bound),
                    snapshot.all(CSINode) if snapshot.was_read(CSINode) else None,
                    self.release,
                ),
                tuple(waiting_claims(waiting, snapshot, self.release.minor)),
            )
        )

    def prepare_for_unread_nodes(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Check the state of the claims, but not which nodes can reach their volumes."""
        prepared = self.prepare(pod, cluster)
        return prepared if prepared.rejection_causes else SKIP

    def filter(self, state: PodClaims, node: NodeView) -> Iterable[Cause]:
        causes, _ = self._find_volumes(state, node)
        return causes

    def _find_volumes(self, state: PodClaims, node: NodeView) -> tuple[list[Cause], ChosenVolumes]:
        """Return the reasons to reject the node, and the volumes that waiting claims get there."""
        cached = state.results.get(node.name)
        if cached is not None:
            cached_node, causes, chosen = cached
            if cached_node is node.node:
                return causes, chosen
        try:
            bound_problems = list(state.bound.problems(node))
            waiting_problems, chosen = choose_volumes(state.waiting, node)
        except (TranslationError, SelectorError) as error:
            raise CycleError(f'running "{self.name}" filter plugin: {error}') from None
        causes = list(dict.fromkeys((*bound_problems, *waiting_problems)))
        state.results[node.name] = (node.node, causes, chosen)
        return causes, chosen

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> PodClaims | None:
        if not self.release.enabled("StorageCapacityScoring"):
            return None
        prepared = self.prepare(pod, cluster)
        return prepared.state if isinstance(prepared.state, PodClaims) else None

    def score(self, state: PodClaims, node: NodeView) -> int:
        """Score the node by how much of the available storage the pod's unbound claims would use.

        The result is the mean over the StorageClasses, rounded half up, or 0 if there are no
        volumes to score. If any claims get existing volumes, their requests are compared with the
        sizes of those volumes. Otherwise the requests are compared with the capacity left for
        provisioning.
        """
        _, chosen = self._find_volumes(state, node)
        requested: dict[str, int] = defaultdict(int)
        capacity: dict[str, int] = defaultdict(int)
        for claim, volume in chosen.static:
            requested[volume.storage_class] += claim.size_bytes
            capacity[volume.storage_class] += volume.capacity_bytes
        if not chosen.static:
            for claim, available in chosen.provisioned:
                if available is not None:
                    requested[claim.storage_class] += claim.size_bytes
                    # The claims of one class share its capacity, so that is not added up.
                    capacity[claim.storage_class] = available.total_bytes
        scores = [self.shape.score_usage(requested[name], capacity[name]) for name in requested]
        if not scores:
            return 0
        return (2 * sum(scores) + len(scores)) // (2 * len(scores))


def _why_unusable(
    key: str, claim: PersistentVolumeClaim, pod: PodView, *, ephemeral: bool
) -> Cause | None:
    """Return why the pod cannot use the claim on any node, or None. Upstream: podHasPVCs."""
    if claim.status.phase == _PHASE_LOST:
        return ClaimLost(key, claim.spec.volume_name)
    if claim.metadata.deletion_timestamp is not None:
        return ClaimBeingDeleted(key)
    if ephemeral and not is_claim_made_for(claim, pod.pod):
        return ClaimOfAnotherPod(key, pod.key)
    return None
