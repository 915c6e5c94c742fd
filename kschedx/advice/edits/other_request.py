"""The edit that lowers a request of another workload than the waiting pod's."""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, Step, Wording, apply_to_workload
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.names import name_owner
from kschedx.model.cluster.ownership import Owner, template_owner
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot


class LowerOtherRequest(Edit):
    """An edit that rolls out a neighbour with a lower request."""

    code: ClassVar[str] = "lower-other-request"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.OTHER_POD

    owner: Owner
    pod: str
    """One of the neighbour's pods, as "namespace/name"."""
    cut: LowerRequest
    strategy: SetStrategy | None = None
    """What lets its rollout do without room for an extra pod, if there is none."""

    @property
    def parts(self) -> Edits:
        """The same change, as the neighbour's own edits."""
        return (self.cut, self.strategy) if self.strategy else (self.cut,)

    def pod_in(self, snapshot: Snapshot) -> Pod:
        return snapshot.all(Pod)[self.pod]

    def for_neighbour(self, snapshot: Snapshot) -> tuple[Edit, Pod]:
        return self.cut, self.pod_in(snapshot)

    def milder(self) -> list[Self]:
        return [replace(self, cut=each) for each in self.cut.milder()]

    @property
    def ask(self) -> str:
        return f"the owner of {self.owner}"

    @property
    def message(self) -> str:
        return f"in {self.owner}, {' and '.join(each.message for each in self.parts)}"

    def describe(self, wording: Wording) -> str:
        name = name_owner(self.owner, wording.namespace)
        pod = self.pod_in(wording.cluster.snapshot)
        clause = self.cut.describe(replace(wording, pod=pod, source=name))
        if pod.spec.containers[1:] or pod.spec.init_containers:  # it names only the container
            clause += f" in {name}"
        return f"{clause}, with maxSurge 0 and maxUnavailable 1" if self.strategy else clause

    def rows(self, wording: Wording) -> Iterator[Row]:
        yield Row(Label.ASK, f"the owner of {name_owner(self.owner, wording.namespace)}")

    def other_workloads(self, snapshot: Snapshot) -> Sequence[Workload]:
        item = template_owner(self.pod_in(snapshot), snapshot)
        assert item is not None
        return [apply_to_workload(self.parts, item)]

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        other = self.pod_in(cluster.snapshot)
        step = self.cut.step(other, cluster)
        if self.strategy and step.target:
            patch = *step.patch, *self.strategy.step(other, cluster).patch
            return self.patch_step(step.target, patch)
        return replace(step, code=self.code, message=self.message)
