"""Create a missing volume claim, give a claim a StorageClass that works, or recreate it."""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.claims import ProvideClaim, RecreateClaim
from kschedx.advice.edits.edit import Cost, Edit, Edits, KeyedEdit, Step
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.similar import closest_names
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import SELECTED_NODE, WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim
from kschedx.model.cluster.claims import claim_name, storage_class_name
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.storage_classes import can_be_provisioned, classes_by_use
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.claims import (
    ClaimNotBound,
    ClaimNotFound,
    ProvisionedElsewhere,
    VolumeOutOfReach,
)

_MAX_CLASSES: Final = 3


class ForgetNode(KeyedEdit):
    """An edit that removes a claim's selected-node annotation, which names a deleted node."""

    code: ClassVar[str] = "forget-node"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.REPAIRED
    claim: str
    """The claim, as "namespace/name"."""
    node: str

    def message_in(self, namespace: str) -> str:
        claim = relative_name(self.claim, namespace)
        return f"remove the annotation that ties claim {claim} to the deleted node {self.node}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        claim = cluster.snapshot.all(PersistentVolumeClaim)[self.claim]
        annotations = {k: v for k, v in claim.metadata.annotations.items() if k != SELECTED_NODE}
        metadata = replace(claim.metadata, annotations=annotations)
        return cluster.with_objects([replace(claim, metadata=metadata)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.claim.partition("/")
        target = ObjectIdentity("PersistentVolumeClaim", namespace, name)
        command = kubectl("annotate", "pvc", name, "-n", namespace, f"{SELECTED_NODE}-")
        return Step(self.code, self.message, target, command=command)


def _for_unbound_claim(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield edits for a volume claim that is missing or has no existing StorageClass.

    Each edit provides the claim with a StorageClass that uses WaitForFirstConsumer.
    """
    if attempt.prefilter is None:
        return
    for cause in attempt.prefilter.causes:
        if isinstance(cause, ClaimNotBound):
            claim = cluster.snapshot.all(PersistentVolumeClaim)[cause.claim]
            if cause.volume or cause.class_exists or not can_be_provisioned(claim):
                continue
        elif not isinstance(cause, ClaimNotFound):
            continue
        # Of the classes that work, the search keeps the first, so only the likeliest is tried.
        wanted = storage_class_name(claim) if isinstance(cause, ClaimNotBound) else ""
        classes = classes_by_use(cluster.snapshot)
        late = [c.name for c in classes if c.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER]
        for name in closest_names(wanted, late, 1) or late[:_MAX_CLASSES]:
            yield (ProvideClaim.of(cause.claim, name, cluster),)


def _for_unreachable_volume(cause: VolumeOutOfReach, on: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield an edit that recreates a claim, because the node cannot reach its volume.

    Recreating the claim may lose its data. Nothing is yielded if another pod uses the claim.
    """
    claim = on.cluster.snapshot.get(PersistentVolumeClaim, cause.claim)
    used = any(
        f"{pod.namespace}/{claim_name(pod.pod, volume)}" == cause.claim
        for pods in on.cluster.pods_in_namespace(on.pod.namespace).values()
        for pod in pods
        for volume in pod.pod.spec.volumes
    )
    if claim is not None and not used:
        yield from filter(None, [RecreateClaim.of(claim, on.pod.pod, on.cluster)])


def _for_selected_node(cause: ProvisionedElsewhere, on: PodAndRejectingNode) -> Iterator[Edit]:
    if cause.node not in on.cluster.nodes:
        yield ForgetNode(cause.claim, cause.node)


REMEDY: Final = Remedy(
    for_unschedulable_pod=_for_unbound_claim,
    against_rejection={
        VolumeOutOfReach: _for_unreachable_volume,
        ProvisionedElsewhere: _for_selected_node,
    },
)
