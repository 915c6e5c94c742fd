"""The edits that only the fixes for a stuck drain make."""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.advice.edits.drains import BudgetEdit
from kschedx.advice.edits.edit import Cost, Edit, PodEdit, Step, Wording
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, UNSCHEDULABLE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.placement import tolerates
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.views import ClusterView


class EvictUnhealthyPods(BudgetEdit):
    """An edit that lets a budget allow the eviction of pods that are not Ready."""

    code: ClassVar[str] = "evict-unhealthy-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOOSEN_BUDGET
    since_minor: ClassVar[int] = 27
    cost: ClassVar[Cost] = Cost.REPAIRED
    needs_diff: ClassVar[bool] = True

    @property
    def message(self) -> str:
        return (
            f"set unhealthyPodEvictionPolicy: AlwaysAllow in PodDisruptionBudget {self.budget}, "
            "which then lets pods go that are not Ready"
        )

    def describe_with(self, others: Sequence[Self], wording: Wording) -> str:
        return (
            f"let {self.name_with(others, wording)} allow the eviction of pods that are not Ready"
        )

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        spec = replace(budget.spec, unhealthy_pod_eviction_policy="AlwaysAllow")
        return replace(budget, spec=spec)


class CountBudgetInPods(BudgetEdit):
    """An edit that sets minAvailable to a number, for which a budget needs no replica counts."""

    code: ClassVar[str] = "set-min-available"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    ends_sync_failure: ClassVar[bool] = True
    pods: int

    @property
    def message(self) -> str:
        return (
            "use minAvailable: "
            f"{self.pods} in PodDisruptionBudget {self.budget}, which needs no replica count"
        )

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        spec = replace(budget.spec, min_available=self.pods, max_unavailable=None)
        return replace(budget, spec=spec)


class RespectCordon(PodEdit):
    """An edit that narrows a pod's tolerations, so that it stays off cordoned nodes."""

    code: ClassVar[str] = "respect-cordon"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    workload: str
    """The workload, such as "Deployment net/operator"."""
    needed: tuple[str, ...]
    """The keys of the NoSchedule taints that the pod goes on tolerating."""

    @property
    def message(self) -> str:
        return f"narrow the tolerations of {self.workload}, so that it stays off cordoned nodes"

    def describe(self, wording: Wording) -> str:
        return (
            f"let {self.workload} tolerate only the NoSchedule taints that it needs, "
            "and not the cordon"
        )

    def apply_to_pod(self, pod: Pod) -> Pod:
        kept: list[Toleration] = []
        for toleration in pod.spec.tolerations:
            if not tolerates(toleration, UNSCHEDULABLE):
                kept.append(toleration)
            elif not toleration.key:
                kept += [Toleration(key, "Exists", effect=NO_SCHEDULE) for key in self.needed]
                kept += [] if toleration.effect else [replace(toleration, effect=NO_EXECUTE)]
        return pod.with_spec(tolerations=tuple(dict.fromkeys(kept)))


class DeleteBudget(BudgetEdit):
    """An edit that deletes one of several budgets that cover the same pods."""

    code: ClassVar[str] = "delete-budget"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOOSEN_BUDGET
    beside: tuple[str, ...]
    """The other budgets that cover the pods and are kept."""

    @property
    def message(self) -> str:
        return f"delete PodDisruptionBudget {self.budget} and keep {join_names(self.beside)}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(PodDisruptionBudget, [self.budget])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.budget.partition("/")
        command = kubectl("delete", "poddisruptionbudget", name, "-n", namespace)
        target = ObjectIdentity("PodDisruptionBudget", namespace, name)
        return Step(self.code, self.message, target, command=command)


class InWorkload(Edit):
    """An edit of the pods of one workload, of several that may block a drain."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    workload: str
    """Its kind and key, such as "Deployment shop/web"."""
    edit: PodEdit

    @property
    def code(self) -> str:  # type: ignore[override]
        return self.edit.code

    @property
    def remedy(self) -> RemedyKind:
        return self.edit.remedy

    @property
    def message(self) -> str:
        return f"{self.edit.message} in {self.workload}"

    @property
    def proviso(self) -> str:
        return self.edit.proviso

    def describe(self, wording: Wording) -> str:
        return self.edit.describe(replace(wording, source=self.workload))

    def describe_with(self, others: Sequence[Self], wording: Wording) -> str:
        names = join_few_names(list(dict.fromkeys(each.workload for each in (self, *others))))
        clauses = {each.edit.describe(replace(wording, source=names)) for each in (self, *others)}
        return "" if len(clauses) > 1 else clauses.pop()

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        yield from self.edit.drawbacks(pod)
        yield f"starts a rollout of {self.workload}"
