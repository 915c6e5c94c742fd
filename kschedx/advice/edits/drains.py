"""Edits that let a blocked `kubectl drain` finish, or keep it from taking a workload down.

They add options to the command, give a workload new pods on other nodes first, loosen a
PodDisruptionBudget, or change the order of the nodes.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Final, Self, cast

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.workloads import WorkloadEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import with_value_at
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable, Templated
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import ResourcePatch, compact_json, kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import Owner, is_custom_workload, workload_kind
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS, NOT_COMPARED
from kschedx.rows.row import Label, Row

DISABLE_EVICTION: Final = "--disable-eviction"
"""The option with which kubectl deletes pods instead of evicting them, and so ignores budgets."""


class AddDrainOptions(Edit):
    """An edit that adds options, such as --ignore-daemonsets, to a kubectl drain command.

    Without them, the command refuses to evict some pods or times out.
    """

    code: ClassVar[str] = "add-drain-options"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.DRAIN_FLAG
    cost: ClassVar[Cost] = Cost.REPAIRED
    nodes: tuple[str, ...]
    added_options: tuple[str, ...]
    """The options to add."""
    all_options: tuple[str, ...]
    """All options of the resulting kubectl drain command."""
    pods_losing_data: tuple[str, ...] = ()
    """Pods whose emptyDir volumes are lost."""

    @property
    def is_auxiliary(self) -> bool:
        """Whether the options only complete a fix. Ignoring budgets is a fix of its own."""
        return DISABLE_EVICTION not in self.added_options

    @property
    def approver(self) -> str:
        if self.pods_losing_data:
            return f"the owner of {join_names(self.pods_losing_data)}"
        return (
            "the owners of the PodDisruptionBudgets"
            if DISABLE_EVICTION in self.added_options
            else ""
        )

    @property
    def question(self) -> str:
        return "whether the data in emptyDir may be lost" if self.pods_losing_data else ""

    @property
    def message(self) -> str:
        return f"add {join_names(self.added_options)}"

    def describe(self, scope: FixScope) -> str:
        return f"add {join_names(self.added_options)} to the drain command"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        if self.pods_losing_data:
            yield Row(Label.ASK, "whoever needs that data")
        if DISABLE_EVICTION in self.added_options:
            yield Row(Label.HARM, "ignores all PodDisruptionBudgets")
            yield Row(Label.ASK, "the owners of the PodDisruptionBudgets")

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = kubectl("drain", *self.nodes, *sorted({*self.all_options, *self.added_options}))
        return Step(self.code, self.message, command=command)


class BeforeDrain(WorkloadEdit, kw_only=True):
    """Base class of the edits that give a workload new pods before the drain begins."""

    waits: bool = True
    """Whether the command waits for the new pods. It must not if one of them never gets Ready."""
    nodes_to_cordon: tuple[str, ...]
    """Nodes to cordon first, so that the new pods are not evicted as well."""


class RestartElsewhere(BeforeDrain):
    """An edit that restarts a Deployment while nodes are cordoned, so that nothing is evicted."""

    code: ClassVar[str] = "restart-elsewhere"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
    cost: ClassVar[Cost] = Cost.REPAIRED

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, "the workload's owner", is_detail=True)

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        if Owner.of(workload) != self.owner:
            return workload
        assert isinstance(workload, Rollable)
        return workload.with_template_facts(restart=self.code)

    @property
    def message(self) -> str:
        are = inflect(len(self.nodes_to_cordon), "is", "are")
        nodes = join_names(self.nodes_to_cordon)
        return f"restart Deployment {self.workload} while {nodes} {are} cordoned"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        names = [scope.short_name(edit.workload) for edit in (self, *others)]
        deployments = f"{inflect(len(names), 'Deployment', 'Deployments')} {join_few_names(names)}"
        if nodes := not_cordoned(self.nodes_to_cordon, scope.cluster):
            return f"restart {deployments} after you cordon {join_few_names(nodes)}"
        return f"restart {deployments}, whose new pods then start on other nodes"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        commands = [kubectl("rollout", "restart", *self.kubectl_arguments)]
        if self.waits:
            commands.append(kubectl("rollout", "status", *self.kubectl_arguments))
        command = join_commands(commands)
        prerequisite = cordon(self.nodes_to_cordon, cluster)
        return Step(self.code, self.message, command=command, prerequisite=prerequisite)


class AddReplicaForDrain(BeforeDrain):
    """An edit that adds one replica during a drain, so that the budget allows an eviction."""

    code: ClassVar[str] = "scale-up"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    replicas_before: int
    """The number of replicas before the edit. `replicas` is the number during the drain."""
    replicas: int
    unknown_owner: str = ""
    """The custom resource that owns the workload, if no field of it is known for the replicas."""

    @property
    def new_replica_count(self) -> int:
        return self.replicas

    @property
    def message(self) -> str:
        return (
            f"scale {self.kind} {self.workload} from {self.replicas_before} to {self.replicas} "
            "replicas until it is over"
        )

    def describe(self, scope: FixScope) -> str:
        name = f"{self.kind} {scope.short_name(self.workload)}"
        return f"scale {name} from {self.replicas_before} to {self.replicas} replicas for now"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        names = join_few_names([scope.short_name(edit.workload) for edit in (self, *others)])
        return f"add a replica to {names} for now"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, "the workload's owner", is_detail=True)
        if self.unknown_owner:
            yield Row(Label.UNSURE, f"{self.unknown_owner} may have no field for the replicas")
        yield from _cordon_note(not_cordoned(self.nodes_to_cordon, scope.cluster))

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        if Owner.of(workload) != self.owner:
            return workload
        return cast("WorkloadT", cast("Scalable", workload).with_replicas(self.replicas))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        wait = kubectl("rollout", "status", *self.kubectl_arguments)
        workload = cluster.snapshot.get(workload_kind(self.kind), self.workload)
        # kubectl rollout knows only the built-in kinds, and refuses the strategy OnDelete.
        if is_custom_workload(self.kind) or not (workload and workload.replaces_pods):
            ready = f"--for=jsonpath={{.status.readyReplicas}}={self.replicas}"
            wait = kubectl("wait", *self.kubectl_arguments, ready, "--timeout=10m")
        command = join_commands((self.scale_command, wait)) if self.waits else self.scale_command
        target = ObjectIdentity(*self.owner)
        prerequisite = cordon(self.nodes_to_cordon, cluster)
        return Step(self.code, self.message, target, command=command, prerequisite=prerequisite)


def needs_unknown_replica_field(edits: Sequence[Edit]) -> bool:
    """Return whether an edit adds a replica for which an operator may have no setting."""
    return any(isinstance(edit, AddReplicaForDrain) and edit.unknown_owner for edit in edits)


def _cordon_note(nodes: Sequence[str]) -> Iterator[Row]:
    if nodes:
        reason = f"cordon {join_few_names(nodes)} first, so that the new pod starts elsewhere"
        yield Row(Label.NOTE, reason, is_detail=True)


def not_cordoned(nodes: Sequence[str], cluster: ClusterView) -> list[str]:
    """Return the nodes that are still schedulable. A drain that has begun has cordoned its own."""
    return [name for name in nodes if not cluster.nodes[name].node.spec.unschedulable]


def cordon(nodes: Sequence[str], cluster: ClusterView) -> CommandLine:
    """Return the command that cordons the nodes; empty if they are cordoned already.

    It is meant as a step's `prerequisite`. Unlike the step's `command`, that is still printed if
    the change itself has to be made elsewhere, as in git.
    """
    schedulable = not_cordoned(nodes, cluster)
    return kubectl("cordon", *schedulable) if schedulable else NO_COMMAND


class BudgetEdit(Edit):
    """Base class of the edits of one PodDisruptionBudget."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    ends_sync_failure: ClassVar[bool] = False
    """Whether the edit ends a SyncFailed condition, with which a budget allows no eviction."""
    budget: str
    """The PodDisruptionBudget, as "namespace/name"."""

    @property
    def approver(self) -> str:
        return f"the owner of PodDisruptionBudget {self.budget}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, "the budget's owner", is_detail=True)

    def name_with(self, others: Sequence[BudgetEdit], scope: FixScope) -> str:
        """Return a phrase that names this edit's budget, and those of the `others`."""
        names = [scope.short_name(edit.budget) for edit in (self, *others)]
        return noun_and_names("PodDisruptionBudget", names)

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        budget = cluster.snapshot.all(PodDisruptionBudget)[self.budget]
        if self.ends_sync_failure:
            budget = replace(budget, status=replace(budget.status, conditions=()))
        return cluster.with_objects([self.apply_to_budget(budget)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        budget = cluster.snapshot.all(PodDisruptionBudget)[self.budget]
        patch = json_patch(budget, self.apply_to_budget(budget))
        return self.patch_step(ObjectIdentity.of(budget), patch)


class AllowOneEviction(BudgetEdit):
    """An edit that sets a budget to maxUnavailable 1."""

    code: ClassVar[str] = "allow-one-eviction"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOOSEN_BUDGET

    @property
    def message(self) -> str:
        return f"set maxUnavailable: 1 in PodDisruptionBudget {self.budget}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        return f"set maxUnavailable 1 in {self.name_with(others, scope)}"

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        return replace(budget, spec=replace(budget.spec, min_available=None, max_unavailable=1))


class NarrowBudget(BudgetEdit):
    """An edit that takes the pods with a certain label out of a budget that cannot count them.

    For some limits, the disruption controller needs the wanted replicas of each pod's owner. It
    fails for an owner without a scale subresource, such as a Job.
    """

    code: ClassVar[str] = "narrow-budget"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    ends_sync_failure: ClassVar[bool] = True
    label: str

    @property
    def message(self) -> str:
        return (
            f"leave pods with the label {self.label} out of the selector "
            f"of PodDisruptionBudget {self.budget}"
        )

    def apply_to_budget(self, budget: PodDisruptionBudget) -> PodDisruptionBudget:
        selector = budget.spec.selector or LabelSelector()
        rules = (*selector.match_expressions, LabelSelectorRequirement(self.label, "DoesNotExist"))
        spec = replace(budget.spec, selector=replace(selector, match_expressions=rules))
        return replace(budget, spec=spec)


class SetOperatorField(Edit):
    """An edit of a custom resource's field, from which its operator writes pods and budgets."""

    code: ClassVar[str] = "set-operator-field"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOOSEN_BUDGET
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    in_custom_resource: ClassVar[bool] = True
    target: ObjectIdentity
    group: str
    """The API group of the custom resource `target`."""
    path: str
    """The field's path below `spec`."""
    value: int | bool
    nodes: tuple[str, ...] = ()
    """Nodes to cordon first, so that a new pod is not evicted as well."""

    @property
    def resource(self) -> str:
        return f"{self.target.kind} {self.target.namespace}/{self.target.name}"

    @property
    def setting(self) -> str:
        return f"spec.{self.path}: {compact_json(self.value)}"

    @property
    def approver(self) -> str:
        return f"the owner of {self.resource}"

    @property
    def message(self) -> str:
        return f"set {self.setting} in {self.resource}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        if any(other.setting != self.setting for other in others):
            return ""
        resources = join_few_names([edit.resource for edit in (self, *others)])
        return f"set {self.setting} in {resources}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if not self._is_compared:
            yield Row(Label.UNSURE, NOT_COMPARED, is_detail=True)

    @property
    def _is_compared(self) -> bool:
        """Whether kschedx is tested against the real operator. Only then is a patch printed."""
        return (self.group, self.target.kind) in COMPARED_OPERATORS

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = self.target
        change = with_value_at({}, f"spec.{self.path}", self.value)
        patch = ResourcePatch(self.group, target.kind, target.namespace, target.name, change)
        step = Step(self.code, self.message, target, prerequisite=cordon(self.nodes, cluster))
        if not self._is_compared:
            return step
        return replace(step, command=patch.command, resource_patch=patch)


class AddInstance(SetOperatorField):
    """An edit that gives an operator's database one more instance, to which it can switch over."""

    code: ClassVar[str] = "add-instance"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
    cost: ClassVar[Cost] = Cost.POD_CHANGED

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.NOTE, "the new instance must copy the data first, which takes extra time")
        yield from _cordon_note(not_cordoned(self.nodes, scope.cluster))


class OneNodeAtATime(Edit):
    """An edit that drains each node separately, and brings it back before the next."""

    code: ClassVar[str] = "one-node-at-a-time"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    cost: ClassVar[Cost] = Cost.REPAIRED
    message: ClassVar[str] = "drain one node at a time, and uncordon it before the next"


class OrderNodes(Edit):
    """An edit that changes the order in which the nodes are drained."""

    code: ClassVar[str] = "order-nodes"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    cost: ClassVar[Cost] = Cost.REPAIRED
    nodes: tuple[str, ...]

    @property
    def message(self) -> str:
        return f"take the nodes in this order: {', '.join(self.nodes)}"
