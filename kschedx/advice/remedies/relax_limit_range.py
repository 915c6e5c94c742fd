"""Raise the maximum or the default limit of the LimitRange that refuses the pods.

A maximum is a policy. It is raised on a card only if it is newer than the amounts that it refuses.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Cost, Edit, Step
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.base.record import replace
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.admit import Admission


class RaiseDefaultLimit(Edit):
    """An edit that raises the limit which a LimitRange gives to containers without one."""

    code: ClassVar[str] = "raise-default-limit"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.REPAIRED
    ask: ClassVar[str] = "an administrator of the cluster"
    edits_kind: ClassVar[type[Object] | None] = LimitRange
    drawback: ClassVar[str] = "each new container of the namespace without a limit may use as much"
    name: str
    resource: str
    limit: Quantity

    @property
    def message(self) -> str:
        return f"raise the default {self.resource} limit of LimitRange {self.name} to {self.limit}"

    def _versions(self, pod: Pod, cluster: ClusterView) -> tuple[LimitRange, LimitRange]:
        stored = cluster.snapshot.all(LimitRange)[f"{pod.namespace}/{self.name}"]
        limits = tuple(
            replace(item, default=item.default | {self.resource: self.limit})
            if self.resource in item.default
            else item
            for item in stored.spec.limits
        )
        return stored, replace(stored, spec=replace(stored.spec, limits=limits))

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        return pod, cluster.with_objects([self._versions(pod, cluster)[1]])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        stored, raised = self._versions(pod, cluster)
        return self.patch_step(ObjectIdentity.of(stored), json_patch(stored, raised))


class RaiseMaximum(Edit):
    """An edit that raises the most that a LimitRange allows a container or a pod."""

    code: ClassVar[str] = "raise-limit-range"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.REPAIRED
    ask: ClassVar[str] = "an administrator of the cluster"
    edits_kind: ClassVar[type[Object] | None] = LimitRange
    namespace: str
    name: str
    place: int
    """The position of the maximum's item in the LimitRange's list."""
    resource: str
    before: Quantity
    after: Quantity

    @property
    def message(self) -> str:
        amounts = f"from {self.before} to {self.after}"
        return f"raise the maximum {self.resource} of LimitRange {self.name} {amounts}"

    def _stored_in(self, cluster: ClusterView) -> LimitRange:
        return cluster.snapshot.all(LimitRange)[f"{self.namespace}/{self.name}"]

    def _raised(self, stored: LimitRange) -> LimitRange:
        items = list(stored.spec.limits)
        item = items[self.place]
        items[self.place] = replace(item, max=item.max | {self.resource: self.after})
        return replace(stored, spec=replace(stored.spec, limits=tuple(items)))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self._raised(self._stored_in(cluster))])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        stored = self._stored_in(cluster)
        return self.patch_step(ObjectIdentity.of(stored), json_patch(stored, self._raised(stored)))


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    if not (isinstance(refusal, ResourceRefusal) and refusal.name):
        return
    if refusal.code == "resources-invalid" and refusal.injected:
        # No edit of the template reaches that container.
        yield RaiseDefaultLimit(refusal.name, refusal.resource, refusal.accepted["limits"])
    elif stored := admission.snapshot.get(LimitRange, f"{item.namespace}/{refusal.name}"):
        yield from _higher_maxima(stored, refusal.resource, next_pod_of(item, admission))


def _higher_maxima(stored: LimitRange, resource: str, pod: Pod) -> Iterator[Edit]:
    """Yield an edit for each maximum of `resource` in the LimitRange that the pod exceeds."""
    amounts = []
    for container in containers_of(pod.spec):
        resources = container.resources
        stated = (resources.requests.get(resource, 0), resources.limits.get(resource, 0))
        amounts.append(max(scheduler_amount(resource, each) for each in stated))

    for place, limit in enumerate(stored.spec.limits):
        if limit.type not in ("Container", "Pod") or resource not in limit.max:
            continue
        needed = max(amounts, default=0) if limit.type == "Container" else sum(amounts)
        before = limit.max[resource]
        if needed > scheduler_amount(resource, before):
            after = format_exact(resource, needed)
            yield RaiseMaximum(stored.namespace, stored.name, place, resource, before, after)


def raises_standing_maximum(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it raises a maximum that was there before the workload came to exceed it."""
    raised = [edit for edit in candidate.edits if isinstance(edit, RaiseMaximum)]
    if not raised:
        return False
    changes = problem.culprit.changes if problem.culprit else ()
    if any(change.object.kind == LimitRange.kind_name for change in changes):
        return False
    item = problem.workload
    if item is None or problem.cluster is None:
        return True

    # Pods that were admitted with the amounts show that the maximum came later.
    specs = [pod.spec for pod in pods_of(problem.cluster.snapshot, item)]
    if problem.before_change is not None:
        specs.append(problem.before_change.spec)
    wanted = [each.resources for each in containers_of(item.template.spec)]
    return all([each.resources for each in containers_of(spec)] != wanted for spec in specs)


REMEDY: Final = Remedy(against_refusal=_for_refusal)
