"""The edit that gives a generic ephemeral volume another StorageClass.

The claim of such a volume cannot be replaced: as soon as it is deleted, a controller creates it
again from the pod's spec. So the class is changed where the pod comes from.
"""

from typing import ClassVar

from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.edit import Cost, Edit, FixScope, PodEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.pod import EphemeralVolume, Pod, Volume
from kschedx.model.cluster.storage.claims import ephemeral_volume_for, with_storage_class
from kschedx.model.cluster.views.cluster_view import ClusterView


class SetEphemeralClass(PodEdit):
    """An edit that sets the StorageClass in the volumeClaimTemplate of one of a pod's volumes."""

    code: ClassVar[str] = "set-ephemeral-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    volume: str
    """The name of the volume in the pod's spec."""
    new_claim: ProvideClaim
    """What becomes of the claim once the pod is recreated."""

    @property
    def corrects_misspelling(self) -> bool:
        return self.new_claim.corrects_misspelling

    @property
    def message(self) -> str:
        return f"set StorageClass {self.new_claim.storage_class} on ephemeral volume {self.volume}"

    def describe(self, scope: FixScope) -> str:
        return f"{self.message} of {scope.workload_text}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_spec(volumes=tuple(map(self._with_class, pod.spec.volumes)))

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        return self.apply_to_pod(pod), self.new_claim.apply_to_cluster(cluster)

    def _with_class(self, volume: Volume) -> Volume:
        template = volume.ephemeral.volume_claim_template if volume.ephemeral else None
        if volume.name != self.volume or template is None:
            return volume
        template = with_storage_class(template, self.new_claim.storage_class)
        return replace(volume, ephemeral=EphemeralVolume(template))


def where_claim_is_defined(edit: ProvideClaim, pod: Pod) -> Edit:
    """Return the edit, or, if its claim is for an ephemeral volume, the edit of that volume."""
    volume = ephemeral_volume_for(edit.claim, pod)
    return SetEphemeralClass(volume, replace(edit, other_claims=())) if volume else edit
