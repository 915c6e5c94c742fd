"""Edits of claims: of those that a pod waits for, and of those that tie other pods to a place."""

from __future__ import annotations

from typing import ClassVar, Final

from kschedx.api.change import replaced
from kschedx.api.json_patch import Operation
from kschedx.api.meta import ObjectMeta
from kschedx.api.pod import Pod
from kschedx.api.quantity import Quantity
from kschedx.api.storage import (
    BETA_CLASS,
    NO_PROVISIONER,
    SELECTED_NODE,
    WAIT_FOR_FIRST_CONSUMER,
    ClaimResources,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimSpec,
    PersistentVolumeClaimStatus,
    StorageClass,
)
from kschedx.api.workloads import StatefulSet
from kschedx.cluster.claims import class_of, volume_of
from kschedx.cluster.ownership import template_owner
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import compact, kubectl
from kschedx.fixes.edits.deletions import MovePods
from kschedx.fixes.edits.edit import CLAIM_TEMPLATES, Cost, Edit, Step

_SMALL: Final[dict[str, Quantity]] = {"storage": "1Gi"}
"""What a missing claim is assumed to ask for."""
_REPLACED: Final = ("pv.kubernetes.io/", "volume.kubernetes.io/", BETA_CLASS)
"""Annotations that binding and provisioning leave, and the one that overrides the class."""


def own_claims(pod: Pod, cluster: ClusterView) -> tuple[str, ...]:
    """Claims of a StatefulSet's pod that its controller recreates, and whose volumes pin the pod.

    The controller names them after the volume and the pod.
    """
    owner = pod.metadata.controller
    if owner is None or owner.kind != "StatefulSet":
        return ()
    names = [
        f"{pod.namespace}/{volume.persistent_volume_claim.claim_name}"
        for volume in pod.spec.volumes
        if volume.persistent_volume_claim is not None
        and volume.persistent_volume_claim.claim_name == f"{volume.name}-{pod.name}"
    ]
    return tuple(
        name
        for name in names
        if (volume := volume_of(name, cluster.snapshot)) is not None
        and volume.spec.node_affinity is not None
    )


def _unbound(claim: PersistentVolumeClaim, storage_class: str | None) -> PersistentVolumeClaim:
    """The claim recreated, without a volume yet."""
    kept = {
        key: value
        for key, value in claim.metadata.annotations.items()
        if not key.startswith(_REPLACED)
    }
    return replaced(
        claim,
        metadata=replaced(claim.metadata, uid="", annotations=kept, deletion_timestamp=None),
        spec=replaced(claim.spec, volume_name="", storage_class_name=storage_class),
        status=PersistentVolumeClaimStatus("Pending"),
    )


class MovePodsWithoutClaims(MovePods):
    """Pods of StatefulSets move to other nodes, where they start with new, empty volumes."""

    code: ClassVar[str] = "move-pods-without-claims"
    claims: tuple[str, ...] = ()
    """Claims that are deleted as well, "namespace/name"."""
    lost: tuple[str, ...] = ()
    """Volumes that are deleted with them (reclaim policy Delete); others keep their data."""

    @classmethod
    def of(
        cls, node: str, pods: tuple[str, ...], claims: tuple[str, ...], cluster: ClusterView
    ) -> MovePodsWithoutClaims:
        """The edit before the pods' new nodes are known."""
        volumes = [volume_of(claim, cluster.snapshot) for claim in claims]
        lost = tuple(
            volume.name
            for volume in volumes
            if volume is not None and volume.spec.persistent_volume_reclaim_policy == "Delete"
        )
        return cls(node, pods, claims=claims, lost=lost)

    @property
    def message(self) -> str:
        claims = f"claim{'s' if len(self.claims) > 1 else ''} {' and '.join(self.claims)}"
        return f"{self.moves} by deleting it with {claims}"

    def renewed(self, cluster: ClusterView) -> ClusterView:
        """The cluster with new claims of the same names, not bound yet."""
        claims = [cluster.snapshot.all(PersistentVolumeClaim)[claim] for claim in self.claims]
        cluster = cluster.without_objects(PersistentVolume, self.lost)
        return cluster.with_objects(_unbound(c, class_of(c)) for c in claims)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return MovePods.apply_to_cluster(self, self.renewed(cluster))


class RecreateClaim(Edit):
    """A claim whose volume is out of reach is recreated, with a class that waits for the pod's node."""

    code: ClassVar[str] = "recreate-claim"
    cost: ClassVar[Cost] = Cost.OTHER_POD
    claim: str
    """ "namespace/name"."""
    volume: str
    lost: bool
    """The volume is deleted with the claim (reclaim policy Delete); otherwise it keeps its data."""
    former: str
    """The claim's StorageClass, which binds immediately."""
    storage_class: str
    """One that waits; if it is the former one, that is recreated as well."""

    @classmethod
    def of(cls, claim: PersistentVolumeClaim, cluster: ClusterView) -> RecreateClaim | None:
        """None if the claim's class waits already, or provisions nothing."""
        classes = cluster.snapshot.all(StorageClass)
        former = classes.get(class_of(claim))
        volume = cluster.snapshot.get(PersistentVolume, claim.spec.volume_name)
        if former is None or volume is None or former.provisioner == NO_PROVISIONER:
            return None
        if former.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
            return None
        alike = [c for c in classes.values() if c.provisioner == former.provisioner]
        late = sorted(
            item.name for item in alike if item.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
        )
        return cls(
            f"{claim.namespace}/{claim.name}",
            volume.name,
            volume.spec.persistent_volume_reclaim_policy == "Delete",
            former.name,
            late[0] if late else former.name,
        )

    @property
    def message(self) -> str:
        return f"recreate claim {self.claim}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        snapshot = cluster.snapshot
        late = replaced(
            snapshot.all(StorageClass)[self.storage_class],
            volume_binding_mode=WAIT_FOR_FIRST_CONSUMER,
        )
        claim = _unbound(snapshot.all(PersistentVolumeClaim)[self.claim], self.storage_class)
        lost = (self.volume,) if self.lost else ()
        return cluster.without_objects(PersistentVolume, lost).with_objects([late, claim])


class ForgetNode(Edit):
    """A claim's volume is no longer provisioned for a node that does not exist."""

    code: ClassVar[str] = "forget-node"
    cost: ClassVar[Cost] = Cost.REPAIRED
    claim: str
    """ "namespace/name"."""
    node: str

    @property
    def message(self) -> str:
        return f"remove the annotation that ties claim {self.claim} to the deleted node {self.node}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        claim = cluster.snapshot.all(PersistentVolumeClaim)[self.claim]
        annotations = {k: v for k, v in claim.metadata.annotations.items() if k != SELECTED_NODE}
        metadata = replaced(claim.metadata, annotations=annotations)
        return cluster.with_objects([replaced(claim, metadata=metadata)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.claim.partition("/")
        target = ObjectIdentity("PersistentVolumeClaim", namespace, name)
        command = kubectl("annotate", "pvc", name, "-n", namespace, f"{SELECTED_NODE}-")
        return Step(self.code, self.message, target, command=command)


class ProvideClaim(Edit):
    """A claim that is not bound gets a StorageClass that can bind it, or is created."""

    code: ClassVar[str] = "provide-claim"
    cost: ClassVar[Cost] = Cost.REPAIRED
    claim: str
    """ "namespace/name"."""
    storage_class: str
    former: str | None
    """The claim's class until now, which cannot be changed in place; empty for none, None if there
    is no claim."""

    @property
    def message(self) -> str:
        if self.former == "":
            return f"set StorageClass {self.storage_class} on claim {self.claim}"
        verb = "create" if self.former is None else "recreate"
        return f"{verb} claim {self.claim} with StorageClass {self.storage_class}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        claim = cluster.snapshot.get(PersistentVolumeClaim, self.claim) or self._new()
        spec = replaced(claim.spec, storage_class_name=self.storage_class)
        return cluster.with_objects([replaced(claim, spec=spec)])

    def _new(self) -> PersistentVolumeClaim:
        namespace, _, name = self.claim.partition("/")
        return PersistentVolumeClaim(
            metadata=ObjectMeta(name=name, namespace=namespace),
            spec=PersistentVolumeClaimSpec(("ReadWriteOnce",), ClaimResources(_SMALL)),
            status=PersistentVolumeClaimStatus("Pending"),
        )

    def _written(
        self, pod: Pod, cluster: ClusterView
    ) -> tuple[ObjectIdentity, tuple[Operation, ...]] | None:
        """The StatefulSet that creates the claim, and what has to change there."""
        item = template_owner(pod, cluster.snapshot)
        if not isinstance(item, StatefulSet):
            return None
        for place, claim in enumerate(item.spec.volume_claim_templates):
            if self.claim == f"{pod.namespace}/{claim.metadata.name}-{pod.name}":
                path = f"{CLAIM_TEMPLATES}/{place}/spec/storageClassName"
                patch: Operation = {"op": "add", "path": path, "value": self.storage_class}
                return ObjectIdentity.of(item), (patch,)
        return None

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        if self.former is None:
            return Step(self.code, self.message)
        namespace, _, name = self.claim.partition("/")
        target = ObjectIdentity("PersistentVolumeClaim", namespace, name)
        path = "/spec/storageClassName"
        patch = ({"op": "add", "path": path, "value": self.storage_class},)
        written = self._written(pod, cluster)
        if written is not None:
            return Step(self.code, self.message, *written)
        body = compact({"spec": {"storageClassName": self.storage_class}})
        command = "" if self.former else kubectl("patch", "pvc", name, "-n", namespace, "-p", body)
        return Step(self.code, self.message, target, patch, command)
