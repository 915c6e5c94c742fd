"""Proposes smaller volumes for a StatefulSet whose claims a storage quota refuses.

For example, 30Gi of the quota are left for three missing replicas, which each ask for 50Gi. The fix
requests 10Gi in `volumeClaimTemplates`.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, Step
from kschedx.advice.remedies.raise_quota import count_pods_needing_quota
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import unbounded_amount
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal, counted_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import replace_command
from kschedx.model.cluster.wording.round_amounts import round_amounts
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot.admission.admit import Admission


class ShrinkClaimTemplate(Edit):
    """An edit that lowers the size in a StatefulSet's only volumeClaimTemplate."""

    code: ClassVar[str] = "shrink-claim-template"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.REQUEST_MUCH_LOWER
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    proviso: ClassVar[str] = "if that is enough"
    amount: str

    @property
    def message(self) -> str:
        return f"request only {self.amount} in volumeClaimTemplates"

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        assert isinstance(workload, StatefulSet)
        (claim,) = workload.claim_templates
        resources = replace(claim.spec.resources, requests={"storage": self.amount})
        claims = (replace(claim, spec=replace(claim.spec, resources=resources)),)
        return replace(workload, spec=replace(workload.spec, volume_claim_templates=claims))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = template_owner(pod, cluster.snapshot)
        assert workload is not None
        step = self.workload_step(workload)
        name = ("statefulset", workload.name, "-n", workload.namespace)
        # volumeClaimTemplates is immutable, so the StatefulSet is recreated. Its pods keep running.
        command = replace_command(name, step.patch)
        return replace(step, command=command)


def _edits_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    """Yield the largest round size with which the claims of all missing pods fit into the quota."""
    if not (isinstance(refusal, QuotaRefusal) and refusal.requested_amount):
        return
    # The edit and its commands are those of the built-in kind.
    has_one_template = type(workload) is StatefulSet and len(workload.claim_templates) == 1
    if not (refusal.resource.endswith("storage") and has_one_template):
        return

    quota = admission.snapshot.all(ResourceQuota)[refusal.quota]
    hard = unbounded_amount(counted_resource(refusal.resource), quota.spec.hard[refusal.resource])
    bytes_per_claim = (hard - refusal.used) // count_pods_needing_quota(
        refusal, workload, admission
    )
    round_sizes = round_amounts("storage", 0, bytes_per_claim + 1)
    gibibytes = max((size >> 30 for size in round_sizes), default=0)
    if gibibytes > 0:
        yield ShrinkClaimTemplate(f"{gibibytes}Gi")


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_refusal)
