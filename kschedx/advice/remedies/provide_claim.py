"""Proposes fixes for a pod that is Pending because of a PersistentVolumeClaim.

The edits create a missing claim, give a claim a StorageClass that exists, recreate a claim whose
volume the node cannot reach, or untie a claim from a deleted node. They are only proposals. A later
step tests them, and offers those that get the pod a node.
"""

from collections.abc import Iterator
from itertools import chain
from typing import ClassVar, Final

from kschedx.advice.edits.claims import ProvideClaim, RecreateClaim
from kschedx.advice.edits.edit import Cost, Edit, Edits, KeyedEdit, Step
from kschedx.advice.edits.ephemeral_volumes import where_claim_is_defined
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.similar import closest_names
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import SELECTED_NODE, WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import claim_name, storage_class_name
from kschedx.model.cluster.storage.storage_classes import can_be_provisioned, classes_by_use
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.claims import (
    ClaimNotBound,
    ClaimNotFound,
    ProvisionedElsewhere,
    VolumeOutOfReach,
)

_MAX_CLASSES: Final = 3
"""How many StorageClasses are proposed if none has a name similar to the one that is missing."""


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
        annotations = dict(claim.metadata.annotations)
        annotations.pop(SELECTED_NODE, None)
        metadata = replace(claim.metadata, annotations=annotations)
        return cluster.with_objects([replace(claim, metadata=metadata)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.claim.partition("/")
        target = ObjectIdentity("PersistentVolumeClaim", namespace, name)
        command = kubectl("annotate", "pvc", name, "-n", namespace, f"{SELECTED_NODE}-")
        return Step(self.code, self.message, target, command=command)


def _provide_missing_claims(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield edits for a volume claim that is missing or has no existing StorageClass.

    Each edit provides the claim with a StorageClass that uses WaitForFirstConsumer.
    """
    # The scheduler finds both problems in its PreFilter phase, before it looks at any node.
    if attempt.prefilter_rejection is None:
        return
    for cause in attempt.prefilter_rejection.causes:
        if isinstance(cause, ClaimNotBound):
            claim = cluster.snapshot.all(PersistentVolumeClaim)[cause.claim]
            if cause.volume or cause.class_exists or not can_be_provisioned(claim):
                continue
            missing_class = storage_class_name(claim)
        elif isinstance(cause, ClaimNotFound):
            missing_class = ""
        else:
            continue
        late_binding_classes = [
            storage_class.name
            for storage_class in classes_by_use(cluster.snapshot)
            if storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
        ]
        # Of the classes that work, the search keeps the first, so only the likeliest are tried.
        similar_classes = closest_names(missing_class, late_binding_classes, 1)
        for name in similar_classes or late_binding_classes[:_MAX_CLASSES]:
            edit = ProvideClaim.of(cause.claim, name, cluster)
            edit = edit.like_other_claims_of(attempt.pod.pod, cluster)
            yield (where_claim_is_defined(edit, attempt.pod.pod),)


def _recreate_unreachable_claim(
    cause: VolumeOutOfReach, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    """Yield an edit that recreates a claim, because the node cannot reach its volume.

    Recreating the claim may lose its data. Nothing is yielded if another pod uses the claim.
    """
    cluster = rejected.cluster
    claim = cluster.snapshot.get(PersistentVolumeClaim, cause.claim)
    pod_groups = cluster.pods_in_namespace(rejected.pod.namespace).values()
    is_used = any(
        f"{pod.namespace}/{claim_name(pod.pod, volume)}" == cause.claim
        for pod in chain.from_iterable(pod_groups)
        for volume in pod.pod.spec.volumes
    )
    if claim is None or is_used:
        return
    if edit := RecreateClaim.of(claim, rejected.pod.pod, cluster):
        yield edit


def _forget_deleted_node(
    cause: ProvisionedElsewhere, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    if cause.node not in rejected.cluster.nodes:
        yield ForgetNode(cause.claim, cause.node)


REMEDY: Final[Remedy] = Remedy(
    for_unschedulable_pod=_provide_missing_claims,
    propose_by_rejection={
        VolumeOutOfReach: _recreate_unreachable_claim,
        ProvisionedElsewhere: _forget_deleted_node,
    },
)
