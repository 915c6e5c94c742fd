"""Edits that let a node be drained: options of kubectl drain, disruption budgets, and workloads."""

from __future__ import annotations

from typing import ClassVar

from kschedx.api.change import replaced
from kschedx.api.json_patch import json_patch
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.words import listed
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import in_order, kubectl, patch_command
from kschedx.fixes.edits.edit import Cost, Edit, Step


class AddDrainOptions(Edit):
    """kubectl drain gets options without which it refuses some pods, or gives up too early."""

    code: ClassVar[str] = "add-drain-options"
    cost: ClassVar[Cost] = Cost.REPAIRED
    nodes: tuple[str, ...]
    added: tuple[str, ...]
    every: tuple[str, ...]
    """All options of the command."""
    with_data: tuple[str, ...] = ()
    """Pods whose emptyDir volumes are lost."""

    @property
    def ask(self) -> str:
        if not self.with_data:
            return ""
        return f"the owner of {listed(self.with_data)} whether the data in emptyDir may be lost"

    @property
    def message(self) -> str:
        return f"add {listed(self.added)}"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(
            self.code,
            self.message,
            command=kubectl("drain", *self.nodes, *sorted({*self.every, *self.added})),
        )


class RestartElsewhere(Edit):
    """A Deployment starts new pods on other nodes before its old ones go: no eviction is needed."""

    code: ClassVar[str] = "restart-elsewhere"
    cost: ClassVar[Cost] = Cost.REPAIRED
    deployment: str
    """ "namespace/name"."""
    nodes: tuple[str, ...]

    @property
    def ask(self) -> str:
        return f"the owner of Deployment {self.deployment}"

    @property
    def message(self) -> str:
        are = "is" if len(self.nodes) == 1 else "are"
        return f"restart Deployment {self.deployment} while {listed(self.nodes)} {are} cordoned"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.deployment.partition("/")
        item = f"deployment/{name}"
        command = in_order(
            (
                kubectl("cordon", *self.nodes),
                kubectl("rollout", "restart", item, "-n", namespace),
                kubectl("rollout", "status", item, "-n", namespace),
            )
        )
        return Step(self.code, self.message, command=command)


class ScaleUp(Edit):
    """A workload gets one more pod than its budget needs, until the node is drained."""

    code: ClassVar[str] = "scale-up"
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    kind: str
    workload: str
    """ "namespace/name"."""
    before: int
    replicas: int
    nodes: tuple[str, ...]
    """Nodes to cordon first, so that the new pod is not evicted as well."""

    @property
    def ask(self) -> str:
        return f"the owner of {self.kind} {self.workload}"

    @property
    def message(self) -> str:
        return (
            f"scale {self.kind} {self.workload} from {self.before} to {self.replicas} replicas "
            "until it is over"
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.workload.partition("/")
        item = f"{self.kind.lower()}/{name}"
        command = in_order(
            (
                *([kubectl("cordon", *self.nodes)] if self.nodes else []),
                kubectl("scale", item, "-n", namespace, f"--replicas={self.replicas}"),
                kubectl("rollout", "status", item, "-n", namespace),
            )
        )
        return Step(self.code, self.message, command=command)


class BudgetEdit(Edit):
    """Base of all edits of one PodDisruptionBudget."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    budget: str
    """ "namespace/name"."""

    @property
    def ask(self) -> str:
        return f"the owner of PodDisruptionBudget {self.budget}"

    def changed(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        """The budget after the edit."""
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        budget = cluster.snapshot.all(PodDisruptionBudget)[self.budget]
        return cluster.with_objects([self.changed(budget)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        budget = cluster.snapshot.all(PodDisruptionBudget)[self.budget]
        target = ObjectIdentity.of(budget)
        patch = json_patch(budget, self.changed(budget))
        command = patch_command(target.kind, target.namespace, target.name, patch)
        return Step(self.code, self.message, target, patch, command)


class EvictUnhealthyPods(BudgetEdit):
    """The budget no longer guards pods that are not Ready."""

    code: ClassVar[str] = "evict-unhealthy-pods"
    cost: ClassVar[Cost] = Cost.REPAIRED

    @property
    def message(self) -> str:
        return (
            f"set unhealthyPodEvictionPolicy: AlwaysAllow in PodDisruptionBudget {self.budget}, "
            "which then lets pods go that are not Ready"
        )

    def changed(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        spec = replaced(budget.spec, unhealthy_pod_eviction_policy="AlwaysAllow")
        return replaced(budget, spec=spec)


class AllowOneEviction(BudgetEdit):
    """The budget lets one pod go at a time."""

    code: ClassVar[str] = "allow-one-eviction"

    @property
    def message(self) -> str:
        return f"set maxUnavailable: 1 in PodDisruptionBudget {self.budget}"

    def changed(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        return replaced(budget, spec=replaced(budget.spec, min_available=None, max_unavailable=1))


class DeleteBudget(BudgetEdit):
    """Of several budgets that cover the same pods one is deleted."""

    code: ClassVar[str] = "delete-budget"
    beside: tuple[str, ...]
    """The budgets that stay."""

    @property
    def message(self) -> str:
        return f"delete PodDisruptionBudget {self.budget} and keep {listed(self.beside)}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(PodDisruptionBudget, [self.budget])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.budget.partition("/")
        command = kubectl("delete", "poddisruptionbudget", name, "-n", namespace)
        return Step(self.code, self.message, command=command)


class OrderNodes(Edit):
    """The nodes are drained in another order."""

    code: ClassVar[str] = "order-nodes"
    cost: ClassVar[Cost] = Cost.REPAIRED
    nodes: tuple[str, ...]

    @property
    def message(self) -> str:
        return f"take the nodes in this order: {', '.join(self.nodes)}"
