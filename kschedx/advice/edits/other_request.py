"""The edit that makes room for a Pending pod by lowering a request of another workload.

That workload is called the neighbour. For example, a Deployment that requests far more cpu than it
uses is rolled out with a lower request, which frees room on its nodes. The class wraps the
neighbour's own edits, so that they are applied to it and not to the Pending pod's workload.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, FixScope, Step, apply_to_workload
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import name_owner
from kschedx.model.cluster.workloads.ownership import Owner, template_owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row


class LowerOtherRequest(Edit):
    """An edit that rolls out a neighbour with a lower request."""

    code: ClassVar[str] = "lower-other-request"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.OTHER_POD

    owner: Owner
    """The neighbour."""
    pod: str
    """One of the neighbour's pods, as "namespace/name"."""
    request_edit: LowerRequest
    """The edit that lowers the neighbour's request."""
    strategy: SetStrategy | None = None
    """The edit that lets the neighbour roll out without room for an extra pod; None if unneeded."""

    @property
    def neighbour_edits(self) -> Edits:
        """The edits to apply to the neighbour."""
        return (self.request_edit, self.strategy) if self.strategy else (self.request_edit,)

    def neighbour_pod(self, snapshot: Snapshot) -> Pod:
        return snapshot.all(Pod)[self.pod]

    def for_neighbour(self, snapshot: Snapshot) -> tuple[Edit, Pod]:
        return self.request_edit, self.neighbour_pod(snapshot)

    def milder_versions(self) -> list[Self]:
        return [
            replace(self, request_edit=milder_cut)
            for milder_cut in self.request_edit.milder_versions()
        ]

    @property
    def approver(self) -> str:
        return f"the owner of {self.owner}"

    @property
    def message(self) -> str:
        return f"in {self.owner}, {' and '.join(edit.message for edit in self.neighbour_edits)}"

    def describe(self, scope: FixScope) -> str:
        name = name_owner(self.owner, scope.namespace)
        pod = self.neighbour_pod(scope.cluster.snapshot)
        clause = self.request_edit.describe(replace(scope, pod=pod, spec_source=name))
        if len(pod.spec.containers) > 1 or pod.spec.init_containers:
            # For such a pod, the clause names the container instead of the workload.
            clause += f" in {name}"
        return f"{clause}, with maxSurge 0 and maxUnavailable 1" if self.strategy else clause

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, f"the owner of {name_owner(self.owner, scope.namespace)}")

    def other_workloads_to_roll_out(self, snapshot: Snapshot) -> Sequence[Workload]:
        neighbour = template_owner(self.neighbour_pod(snapshot), snapshot)
        assert neighbour is not None
        return [apply_to_workload(self.neighbour_edits, neighbour)]

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        neighbour_pod = self.neighbour_pod(cluster.snapshot)
        step = self.request_edit.step(neighbour_pod, cluster)
        if self.strategy and step.target:
            patch = *step.patch, *self.strategy.step(neighbour_pod, cluster).patch
            return self.patch_step(step.target, patch)
        return replace(step, code=self.code, message=self.message)
