"""The edits that only the fixes for a stuck drain make.

An edit is one change to the cluster, such as "delete PodDisruptionBudget web". Its `apply_to_*`
method makes the change for a simulation. `message` words it for programs, with full names, and
`describe` for people. `describe_together` words several edits of one class in a single clause.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.advice.edits.drains import BudgetEdit
from kschedx.advice.edits.edit import Cost, Edit, FixScope, PodEdit, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, UNSCHEDULABLE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.scheduling.placement import tolerates
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity


class EvictUnhealthyPods(BudgetEdit):
    """An edit that lets a budget allow the eviction of pods that are not Ready."""

    code: ClassVar[str] = "evict-unhealthy-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOOSEN_BUDGET
    since_minor: ClassVar[int] = 27  # Kubernetes 1.27 turned the field on by default
    cost: ClassVar[Cost] = Cost.REPAIRED
    needs_diff: ClassVar[bool] = True

    @property
    def message(self) -> str:
        return (
            f"set unhealthyPodEvictionPolicy: AlwaysAllow in PodDisruptionBudget {self.budget}, "
            "which then lets pods go that are not Ready"
        )

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        return f"let {self.name_with(others, scope)} allow the eviction of pods that are not Ready"

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        spec = replace(budget.spec, unhealthy_pod_eviction_policy="AlwaysAllow")
        return replace(budget, spec=spec)


class CountBudgetInPods(BudgetEdit):
    """An edit that sets a budget's minAvailable to a plain number.

    For maxUnavailable or a percentage, Kubernetes needs the replica count of each pod's owner. If
    an owner has none, the budget fails and allows no eviction. A plain number avoids that.
    """

    code: ClassVar[str] = "set-min-available"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    ends_sync_failure: ClassVar[bool] = True
    pods: int
    """The new minAvailable."""

    @property
    def message(self) -> str:
        return (
            f"use minAvailable: {self.pods} in PodDisruptionBudget {self.budget}, "
            "which needs no replica count"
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

    def describe(self, scope: FixScope) -> str:
        return (
            f"let {self.workload} tolerate only the NoSchedule taints that it needs, "
            "and not the cordon"
        )

    def apply_to_pod(self, pod: Pod) -> Pod:
        tolerations: list[Toleration] = []
        for toleration in pod.spec.tolerations:
            if not tolerates(toleration, UNSCHEDULABLE):
                tolerations.append(toleration)
            elif not toleration.key:
                # A toleration without a key matches every taint. Spell out the needed ones instead.
                tolerations += [
                    Toleration(key, "Exists", effect=NO_SCHEDULE) for key in self.needed
                ]
                if not toleration.effect:
                    # It has covered NoExecute too, which a cordon does not use.
                    tolerations.append(replace(toleration, effect=NO_EXECUTE))
            # Any other toleration names the cordon's taint, and is dropped.
        return pod.with_spec(tolerations=tuple(dict.fromkeys(tolerations)))


class DeleteBudget(BudgetEdit):
    """An edit that deletes one of several budgets that cover the same pods.

    The Eviction API refuses to evict a pod that has more than one budget.
    """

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
    """A pod edit together with the workload to make it in.

    Several workloads may block one drain, so the edit alone would not say which is meant.
    """

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    workload: str
    """The workload's kind and key, such as "Deployment shop/web"."""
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

    def describe(self, scope: FixScope) -> str:
        return self.edit.describe(replace(scope, spec_source=self.workload))

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        """Return one clause for all the workloads; "" if their edits are worded differently."""
        wrappers = (self, *others)
        workloads = list(dict.fromkeys(wrapper.workload for wrapper in wrappers))
        joint_scope = replace(scope, spec_source=join_few_names(workloads))
        clauses = {wrapper.edit.describe(joint_scope) for wrapper in wrappers}
        return "" if len(clauses) > 1 else clauses.pop()

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        yield from self.edit.drawbacks(pod)
        yield f"starts a rollout of {self.workload}"
