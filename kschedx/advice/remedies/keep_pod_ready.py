"""Proposes fixes for a change that would leave a workload without a Ready pod for a time.

For example, a drain evicts the only replica of a Deployment, and a restart on another node
beforehand avoids the outage. The goal is to remove one such risk from the user's change. The edits
proposed here become a fix only if the change, simulated again with them, no longer has the risk.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.drains import AddReplicaForDrain, RestartElsewhere
from kschedx.advice.edits.edit import Cost, Edit, Edits, FixScope, PodEdit, Step
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.pod import Pod, TopologySpreadConstraint
from kschedx.model.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import Owner, is_custom_workload
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.effect_reader import active_pods_of


class SpreadReplicas(PodEdit):
    """An edit that spreads the pods of each revision over nodes or zones."""

    code: ClassVar[str] = "spread-replicas"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    since_minor: ClassVar[int] = 27

    topology_key: str
    labels: tuple[tuple[str, str], ...]
    """The labels that select the workload's pods, as (key, value)."""
    revision_label: str
    """The label that tells the workload's revisions apart, such as "pod-template-hash"."""
    has_one_replica: bool
    """Whether the workload has only one replica before the fix."""

    @property
    def message(self) -> str:
        return f"add a topology spread constraint for {self.topology_key}"

    def describe(self, scope: FixScope) -> str:
        domains = "zones" if self.topology_key == ZONE else "nodes"
        return f"spread the pods of {scope.workload_text} over the {domains}"

    def relies_on(self, other: Edit) -> bool:
        # One pod cannot be spread. The rollout may still move it out of harm's way, by chance.
        return self.has_one_replica and isinstance(other, AddReplica)

    def apply_to_pod(self, pod: Pod) -> Pod:
        rule = TopologySpreadConstraint(
            max_skew=1,
            topology_key=self.topology_key,
            when_unsatisfiable="DoNotSchedule",
            label_selector=LabelSelector(match_labels=dict(self.labels)),
            node_taints_policy="Honor",  # a cordoned or dead node must not hold up a replacement
            match_label_keys=(self.revision_label,),
        )
        old_rules = pod.spec.topology_spread_constraints
        kept_rules = (old for old in old_rules if old.topology_key != self.topology_key)
        return pod.with_spec(topology_spread_constraints=(*kept_rules, rule))


class CreateBudget(Edit):
    """An edit that creates a PodDisruptionBudget, which lets one pod be evicted at a time."""

    code: ClassVar[str] = "create-budget"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED

    owner: Owner
    labels: tuple[tuple[str, str], ...]

    @property
    def message(self) -> str:
        return f"give {self.owner} a PodDisruptionBudget with maxUnavailable 1"

    def describe(self, scope: FixScope) -> str:
        return f"give {self.owner.name} a PodDisruptionBudget"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        metadata = ObjectMeta(name=self.owner.name, namespace=self.owner.namespace)
        spec = PodDisruptionBudgetSpec(
            max_unavailable=1, selector=LabelSelector(match_labels=dict(self.labels))
        )
        return cluster.with_objects([PodDisruptionBudget(metadata=metadata, spec=spec)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = (self.owner.name, "-n", self.owner.namespace)
        selector = ",".join(f"{key}={value}" for key, value in self.labels)
        command = kubectl("create", "pdb", *target, f"--selector={selector}", "--max-unavailable=1")
        return Step(self.code, self.message, command=command)


class AddReplica(AddReplicaForDrain):
    """An edit that adds one replica permanently, and not only for the time of a drain."""

    code: ClassVar[str] = "add-replica"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
    proviso: ClassVar[str] = "if the app can run that way"

    @property
    def message(self) -> str:
        from_to = f"from {self.replicas_before} to {self.replicas}"
        return f"scale {self.kind} {self.workload} {from_to} replicas"

    def describe(self, scope: FixScope) -> str:
        return self.message


class StartNewPodsFirst(SetStrategy):
    """An edit that lets a rollout stop an old pod only once a new one is Ready."""

    code: ClassVar[str] = "start-new-pods-first"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    proviso: ClassVar[str] = "if two versions may run together"

    def describe(self, scope: FixScope) -> str:
        return "let the rollout start a new pod first (maxSurge 1, maxUnavailable 0)"


def _propose_for_outage(goal: GoalSearch) -> Iterator[Edits]:
    """Yield the sets of edits that may keep a pod of the workload Ready during the change.

    If the change rolls the workload out, that is another strategy. Otherwise it is a restart on
    other nodes, a PodDisruptionBudget, a topology spread constraint, or one more replica.
    """
    workload = goal.workload_after()
    world = goal.run.world
    if not isinstance(workload, Rollable):
        return
    # `direct_pod_owners` marks the custom resource of an operator, and `one_per_node` a DaemonSet.
    if workload.direct_pod_owners or workload.one_per_node or not workload.selector:
        return
    key = key_of(workload)
    labels = tuple(sorted(workload.selector.match_labels.items()))
    is_deployment = workload.uses_replica_sets and not is_custom_workload(workload.kind)
    if goal.owner in world.target_workloads:  # the change edits this workload itself
        if is_deployment:
            yield (StartNewPodsFirst(key, max_surge=1, max_unavailable=0),)
        return

    nodes = _nodes_to_cordon(goal)
    budget_edits = _missing_budget(goal, key, labels)
    spread_edits: Edits = ()
    if labels:
        topology_key = ZONE if world.lost_zones else HOSTNAME
        spread = SpreadReplicas(
            topology_key, labels, workload.revision_label, has_one_replica=workload.replicas == 1
        )
        spread_edits = (spread,)

    if is_deployment and nodes:
        yield (RestartElsewhere(workload.kind, key, nodes_to_cordon=nodes),)
    if workload.replicas > 1:
        yield budget_edits
        yield spread_edits
    # A workload with several replicas gets one more only if no fix has worked so far.
    if is_deployment and (workload.replicas == 1 or not goal.working_fixes):
        add = AddReplica(
            workload.kind, key, workload.replicas, workload.replicas + 1, nodes_to_cordon=nodes
        )
        # If no node can be cordoned first, only a spread rule keeps the replicas apart.
        yield (add,) if nodes else (*spread_edits, add, *budget_edits)


def _nodes_to_cordon(goal: GoalSearch) -> tuple[str, ...]:
    """Return the nodes that the change takes away, and that a new pod must therefore avoid.

    The result is empty if these nodes cannot be cordoned beforehand.
    """
    if goal.run.world.failed_nodes:
        return ()  # nobody knows in advance which node will fail
    drain = drain_in(goal.run)
    if drain and drain.maintenance.replacement:
        return ()  # an upgrade takes its nodes in turn
    return tuple(sorted(changed_nodes(goal) & goal.cluster.nodes.keys()))


def _missing_budget(goal: GoalSearch, key: str, labels: tuple[tuple[str, str], ...]) -> Edits:
    """Return the edit that creates a PodDisruptionBudget for the workload `key`.

    The result is empty unless the change is a drain, the workload's selector has `labels`, and no
    budget covers its pods or has its name.
    """
    initial = goal.run.world.initial
    pods = active_pods_of(goal.owner, initial.store)
    is_covered = any(initial.budgets.covering(live.pod) for live in pods)
    if is_covered or key in goal.cluster.snapshot.all(PodDisruptionBudget):
        return ()
    if drain_in(goal.run) and labels:
        return (CreateBudget(goal.owner, labels),)
    return ()


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.OUTAGE: _propose_for_outage})
