"""Proposes to raise the maximum or the default limit of a LimitRange that refuses new pods.

For example, a container has a memory limit of 6Gi, and the LimitRange allows 2Gi. A maximum is
somebody's policy. So the fix is shown by default only if the maximum is newer than the amounts that
it refuses, and otherwise only with --details.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, Step
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec, ResourceRequirements
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.snapshot.admission.admit import Admission


class RaiseDefaultLimit(Edit):
    """An edit that raises the limit which a LimitRange gives to containers without one."""

    code: ClassVar[str] = "raise-default-limit"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.REPAIRED
    approver: ClassVar[str] = "an administrator of the cluster"
    raised_limit_kind: ClassVar[type[Object] | None] = LimitRange
    drawback: ClassVar[str] = "each new container of the namespace without a limit may use as much"
    name: str
    resource: str
    limit: Quantity

    @property
    def message(self) -> str:
        return f"raise the default {self.resource} limit of LimitRange {self.name} to {self.limit}"

    def _before_and_after(self, pod: Pod, cluster: ClusterView) -> tuple[LimitRange, LimitRange]:
        """Return the LimitRange as it is stored, and with the higher default."""
        stored = cluster.snapshot.all(LimitRange)[f"{pod.namespace}/{self.name}"]
        limits = tuple(
            replace(item, default=item.default | {self.resource: self.limit})
            if self.resource in item.default
            else item
            for item in stored.spec.limits
        )
        return stored, replace(stored, spec=replace(stored.spec, limits=limits))

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        _, raised = self._before_and_after(pod, cluster)
        return pod, cluster.with_objects([raised])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        stored, raised = self._before_and_after(pod, cluster)
        return self.patch_step(ObjectIdentity.of(stored), json_patch(stored, raised))


class RaiseMaximum(Edit):
    """An edit that raises the most that a LimitRange allows a container or a pod."""

    code: ClassVar[str] = "raise-limit-range"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.REPAIRED
    approver: ClassVar[str] = "an administrator of the cluster"
    raised_limit_kind: ClassVar[type[Object] | None] = LimitRange
    namespace: str
    name: str
    place: int
    """The index of the item in the LimitRange's `spec.limits` that has the maximum."""
    resource: str
    before: Quantity
    after: Quantity

    @property
    def message(self) -> str:
        amounts = f"from {self.before} to {self.after}"
        return f"raise the maximum {self.resource} of LimitRange {self.name} {amounts}"

    def _limit_range_in(self, cluster: ClusterView) -> LimitRange:
        return cluster.snapshot.all(LimitRange)[f"{self.namespace}/{self.name}"]

    def _with_higher_maximum(self, stored: LimitRange) -> LimitRange:
        items = list(stored.spec.limits)
        item = items[self.place]
        items[self.place] = replace(item, max=item.max | {self.resource: self.after})
        return replace(stored, spec=replace(stored.spec, limits=tuple(items)))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self._with_higher_maximum(self._limit_range_in(cluster))])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        stored = self._limit_range_in(cluster)
        return self.patch_step(
            ObjectIdentity.of(stored), json_patch(stored, self._with_higher_maximum(stored))
        )


def _edits_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    if not (isinstance(refusal, ResourceRefusal) and refusal.object_name):
        return  # `name` is that of the LimitRange, and is empty if none is involved
    if refusal.code == "resources-invalid" and refusal.injected_container:
        # The LimitRange's default limit clashes with an injected container's request. No edit of
        # the template reaches that container, so the default has to rise.
        yield RaiseDefaultLimit(
            refusal.object_name, refusal.resource, refusal.accepted_amounts["limits"]
        )
    elif stored := admission.snapshot.get(
        LimitRange, f"{workload.namespace}/{refusal.object_name}"
    ):
        yield from _higher_maxima(stored, refusal.resource, next_pod_of(workload, admission))


def _higher_maxima(stored: LimitRange, resource: str, pod: Pod) -> Iterator[Edit]:
    """Yield an edit for each maximum of `resource` in the LimitRange that the pod exceeds."""
    amounts = []
    for container in containers_of(pod.spec):
        resources = container.resources
        stated = (resources.requests.get(resource, 0), resources.limits.get(resource, 0))
        amounts.append(max(scheduler_amount(resource, quantity) for quantity in stated))

    for place, limit in enumerate(stored.spec.limits):
        if limit.type not in ("Container", "Pod") or resource not in limit.max:
            continue
        needed = max(amounts, default=0) if limit.type == "Container" else sum(amounts)
        before = limit.max[resource]
        if needed > scheduler_amount(resource, before):
            after = format_exact(resource, needed)
            yield RaiseMaximum(stored.namespace, stored.name, place, resource, before, after)


def raises_older_maximum(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix raises a maximum that is older than the amounts which exceed it."""
    if not any(isinstance(edit, RaiseMaximum) for edit in candidate.edits):
        return False
    blamed_changes = problem.culprit.changes if problem.culprit else ()
    if any(change.object.kind == LimitRange.kind_name for change in blamed_changes):
        return False
    workload = problem.workload
    if workload is None or problem.cluster is None:
        return True

    # Pods that were admitted with the same amounts show that the maximum came later.
    earlier_specs = [pod.spec for pod in pods_of(problem.cluster.snapshot, workload)]
    if problem.template_before_change is not None:
        earlier_specs.append(problem.template_before_change.spec)
    wanted = _container_resources(workload.template.spec)
    return all(_container_resources(spec) != wanted for spec in earlier_specs)


def _container_resources(spec: PodSpec) -> list[ResourceRequirements]:
    return [container.resources for container in containers_of(spec)]


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_refusal)
