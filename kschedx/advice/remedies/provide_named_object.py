"""Proposes fixes for a pod template that names a missing ServiceAccount or PriorityClass.

The API server refuses the pods of such a template. The fix creates the object, or removes
`priorityClassName` from the template. A misspelt name is not corrected here: `diagnosis_steps`
proposes that, if an object with a similar name exists.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, FixScope, PodEdit, Step
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.rows.row import Label, Row


class CreateServiceAccount(Edit):
    """An edit that creates the ServiceAccount that a template names."""

    code: ClassVar[str] = "create-service-account"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    name: str

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.NOTE, "it has only the rights that bindings give to its name")

    @property
    def message(self) -> str:
        return f"create ServiceAccount {self.name}"

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        return pod, cluster.with_objects([ServiceAccount.named(self.name, pod.namespace)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = kubectl("create", "serviceaccount", self.name, "-n", pod.namespace)
        return Step(self.code, self.message, command=command)


class CreatePriorityClass(Edit):
    """An edit that creates a deleted PriorityClass again."""

    code: ClassVar[str] = "create-priority-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    name: str
    value: int

    @property
    def message(self) -> str:
        return (
            f"create PriorityClass {self.name} again, "
            f"with the value {self.value} that pods still have"
        )

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        created = PriorityClass(metadata=ObjectMeta(self.name), value=self.value)
        return cluster.with_objects([created])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = kubectl("create", "priorityclass", self.name, f"--value={self.value}")
        return Step(self.code, self.message, command=command)


class RemovePriorityClass(PodEdit):
    """An edit that gives a pod the default priority."""

    code: ClassVar[str] = "remove-priority-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    message: ClassVar[str] = "remove priorityClassName"
    proviso: ClassVar[str] = "if the default priority will do"

    def describe(self, scope: FixScope) -> str:
        return f"{self.message} from {scope.workload_text}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_spec(priority_class_name="")


def _edits_for_missing_object(
    refusal: CreationRefusal, _: Workload, admission: Admission
) -> Iterator[Edit]:
    if refusal.code == NO_SERVICE_ACCOUNT and refusal.object_name:
        yield CreateServiceAccount(refusal.object_name)
    elif refusal.code == "priority-class-missing":
        # Pods that were created before the class was deleted still have its value.
        specs = (stored.spec for stored in admission.snapshot.all(Pod).values())
        values = (
            spec.priority for spec in specs if spec.priority_class_name == refusal.object_name
        )
        if (value := next(values, None)) is not None:
            yield CreatePriorityClass(refusal.object_name, value)
        yield RemovePriorityClass()


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_missing_object)
