"""Keep a Ready pod through a change that would stop all pods of a workload for a time."""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.drains import AddReplicaForDrain, RestartElsewhere
from kschedx.advice.edits.edit import Cost, Edit, Edits, PodEdit, Step, Wording
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.pod import Pod, TopologySpreadConstraint
from kschedx.model.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.ownership import Owner, is_custom_workload
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.views import ClusterView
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
    revision_label: str

    @property
    def message(self) -> str:
        return f"add a topology spread constraint for {self.topology_key}"

    def describe(self, wording: Wording) -> str:
        domains = "zones" if self.topology_key == ZONE else "nodes"
        return f"spread the pods of {wording.workload} over the {domains}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        rule = TopologySpreadConstraint(
            max_skew=1,
            topology_key=self.topology_key,
            when_unsatisfiable="DoNotSchedule",
            label_selector=LabelSelector(match_labels=dict(self.labels)),
            node_taints_policy="Honor",  # a cordoned or dead node must not hold up a replacement
            match_label_keys=(self.revision_label,),
        )
        rules = pod.spec.topology_spread_constraints
        others = (each for each in rules if each.topology_key != self.topology_key)
        return pod.with_spec(topology_spread_constraints=(*others, rule))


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

    def describe(self, wording: Wording) -> str:
        return f"give {self.owner.name} a PodDisruptionBudget"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        metadata = ObjectMeta(name=self.owner.name, namespace=self.owner.namespace)
        spec = PodDisruptionBudgetSpec(
            max_unavailable=1, selector=LabelSelector(match_labels=dict(self.labels))
        )
        return cluster.with_objects([PodDisruptionBudget(metadata=metadata, spec=spec)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        place = self.owner.name, "-n", self.owner.namespace
        selector = ",".join(map("=".join, self.labels))
        command = kubectl("create", "pdb", *place, f"--selector={selector}", "--max-unavailable=1")
        return Step(self.code, self.message, command=command)


class AddReplica(AddReplicaForDrain):
    """An edit that adds one replica for good."""

    code: ClassVar[str] = "add-replica"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
    proviso: ClassVar[str] = "if the app can run that way"

    @property
    def message(self) -> str:
        return f"scale {self.kind} {self.workload} from {self.before} to {self.replicas} replicas"

    def describe(self, wording: Wording) -> str:
        return self.message


class StartNewPodsFirst(SetStrategy):
    """An edit that lets a rollout stop an old pod only once a new one is Ready."""

    code: ClassVar[str] = "start-new-pods-first"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    proviso: ClassVar[str] = "if two versions may run together"

    def describe(self, wording: Wording) -> str:
        return "let the rollout start a new pod first (maxSurge 1, maxUnavailable 0)"


def _for_outage(goal: Goal) -> Iterator[Edits]:
    """Yield the ways to keep a Ready pod: a strategy, a budget, a restart, spreading, a replica."""
    item = goal.item()
    world = goal.run.world
    if not isinstance(item, Rollable) or item.members or item.one_per_node or not item.selector:
        return
    key = key_of(item)
    labels = tuple(sorted(item.selector.match_labels.items()))
    is_deployment = item.uses_replica_sets and not is_custom_workload(item.kind)
    if goal.owner in world.subjects:
        if is_deployment:
            yield (StartNewPodsFirst(key, 1, 0),)
        return
    pods = active_pods_of(goal.owner, world.initial.store)
    nodes = (
        tuple(sorted(changed_nodes(goal) & goal.cluster.nodes.keys()))
        if not world.failed_nodes
        else ()
    )
    has_budget = any(
        world.initial.budgets.of(live.pod) for live in pods
    ) or key in goal.cluster.snapshot.all(PodDisruptionBudget)
    drain = drain_in(goal.run)
    budget = (CreateBudget(goal.owner, labels),) if drain and labels and not has_budget else ()
    if drain and drain.maintenance.replacement:
        nodes = ()  # an upgrade takes its nodes in turn
    spread = (
        (SpreadReplicas(ZONE if world.lost_zones else HOSTNAME, labels, item.revision_label),)
        if labels
        else ()
    )
    if is_deployment and nodes:
        yield (RestartElsewhere(item.kind, key, nodes=nodes),)
    if item.replicas > 1:
        yield from (budget, spread)
    if is_deployment and (item.replicas == 1 or not goal.working):
        more = AddReplica(item.kind, key, item.replicas, item.replicas + 1, nodes=nodes)
        yield (more,) if nodes else (*spread, more, *budget)


REMEDY: Final = Remedy(against_risk={RiskCode.OUTAGE: _for_outage})
