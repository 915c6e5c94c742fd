"""The disruption budgets that keep nodes from draining after a change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.deploy.target import CHANGED, SAME, Target, template_pod
from kschedx.changes.detection.facts import BudgetNeverAllows, BudgetOverJobs, UndrainableNode
from kschedx.changes.detection.pod_counts import part_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.suspects import BUDGET_LIMIT, at
from kschedx.changes.scenarios.drain.blocked_pods import blocked_summary
from kschedx.changes.scenarios.drain.description import describe
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.scenarios.drain.report import BlockedPod, DrainOutcome, DrainRun
from kschedx.changes.scenarios.drain.variants import may_be_lifted
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.budgets import (
    BudgetIndex,
    budget_health,
    format_budget_limit,
    never_allows,
    written_budgets,
)
from kschedx.model.cluster.ownership import Owner, is_one_per_node, owner_of, replicas_of
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.control_plane import ControlPlane

MAX_DRAINED_NODES: Final = 10
"""Maximum number of nodes whose drain is simulated for each disruption budget.

Nodes are tried in order of how many of the budget's pods they run, the most first.
"""
_OPTIONS: Final = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True)


class _Budget(Record):
    """A disruption budget that covers a workload of the manifests."""

    item: PodDisruptionBudget
    subject: ObjectName
    """The object to report. This is the budget if it is in the manifests, else a workload."""
    targets: tuple[Target, ...]
    """The workloads in the manifests that the budget covers."""
    workloads: tuple[Object, ...]
    """All workloads that the budget covers, in the cluster or in the manifests."""

    @property
    def pods(self) -> int:
        return sum(map(replicas_of, self.workloads))

    @property
    def suspects(self) -> tuple[SuspectField, ...]:
        """The manifest fields to blame for the blocked drain.

        They are `maxUnavailable` and `minAvailable` if the risk is about the PodDisruptionBudget
        itself. If it is about a workload, the field is `spec.replicas`.
        """
        return BUDGET_LIMIT if self.is_subject else at("spec.replicas")

    @property
    def grows_back(self) -> bool:
        """Whether an autoscaler adds pods that the simulation lacks."""
        return any(target.item not in self.workloads for target in self.targets)

    @property
    def is_subject(self) -> bool:
        return self.subject == ObjectName.of(self.item)


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the budgets that never allow an eviction, or with which a drain gets stuck."""
    options = change.options
    plane = change.plane
    written = _written_budgets(change) if change.looks_ahead else set()
    has_hooks = any(isinstance(w.new, Workload) and w.old is None for w in change.writes)
    if not (written or change.targets or (change.looks_ahead and has_hooks)):
        return iter(())
    origins = list(_budgets_over_jobs(change, written))
    drains = _Drains(plane, lambda: change.worst.result.snapshot)
    earlier = _Drains(plane, lambda: change.before)
    for key, budget in sorted(_budgets(change, written).items()):
        old = None if options.as_it_stands else change.before.get(PodDisruptionBudget, key)
        count = earlier.count_pods(key) if old else 0
        if old and count and never_allows(old.spec, count):
            continue
        if never_allows(budget.item.spec, budget.pods):
            origins.append(_never_allowing(budget))
        # The trial of a fix simulates no drains, as each takes as long as the trial itself.
        elif (
            options.explains
            and not budget.grows_back
            and (origin := next(_blocked_nodes(budget, drains), None))
        ):
            origins += [] if old and earlier.blocked(old, count) else [origin]
    return (Risk.of(RiskCode.BLOCKS_DRAIN, RiskTopic.BLOCKS_DRAIN, origin) for origin in origins)


def _written_budgets(change: ChangeResult) -> set[str]:
    """Return the keys of the changed budgets, and of the others that are judged as they stand."""
    names = (write.name for write in change.writes if change.options.as_it_stands)
    keys = {f"{e.namespace}/{e.name}" for e in names if e.kind == PodDisruptionBudget.kind_name}
    return keys.union(map(key_of, written_budgets(change.before, change.world.snapshot)))


def _never_allowing(budget: _Budget) -> RiskOrigin:
    workloads = join_few_names([str(ObjectName.of(item)) for item in budget.workloads])
    limit = format_budget_limit(budget.item.spec)
    pods = format_count(budget.pods, "pod")
    return RiskOrigin(
        budget.subject,
        f"{ObjectName.of(budget.item)} would never allow an eviction",
        f"it has {limit}, and covers {pods} of {workloads}",
        (Row(Label.HARM, "a node with such a pod cannot be drained"),),
        facts=BudgetNeverAllows(budget.item, budget.pods),
        suspects=budget.suspects,
        about=budget.item.name,
    )


def _budgets_over_jobs(change: ChangeResult, in_manifests: Collection[str]) -> Iterator[RiskOrigin]:
    """Report disruption budgets that block evictions because they select the pods of a Job.

    A budget with `maxUnavailable`, or a percentage in `minAvailable`, needs the replica count
    of each pod's controller. A Job has no replica count.

    Upstream: pkg/controller/disruption/disruption.go getExpectedScale (v1.35.4).
    """
    budgets = change.world.snapshot.all(PodDisruptionBudget)
    index = BudgetIndex(budgets)
    items = {w.name: w.new for w in change.writes if w.new and w.old is None}  # such as hooks
    items |= {target.shown: target.item for target in change.targets}
    new_jobs = {
        name: item
        for name, item in items.items()
        if isinstance(item, Workload) and item.runs_to_completion
    }
    stored = change.world.snapshot.all(Job).values() if in_manifests else ()
    jobs = {
        ObjectName(*(owner_of(job.metadata) or Owner.of(job))): job for job in stored
    } | new_jobs
    selected: dict[str, list[ObjectName]] = {}
    for name, job in jobs.items():
        for key in index.of(template_pod(job)):
            if name in new_jobs or key in in_manifests:
                selected.setdefault(key, []).append(name)
    for key, names in sorted(selected.items()):
        spec = budgets[key].spec
        budget = ObjectName.of(budgets[key])
        if spec.max_unavailable is not None or isinstance(spec.min_available, str):
            is_in_manifests = key in in_manifests
            why = "allows no eviction while one of those pods exists, finished or not"
            yield RiskOrigin(
                budget if is_in_manifests else names[0],
                f"{budget} would block drains",
                f"it also selects the pods of {join_few_names(sorted(map(str, names)))}",
                (Row(Label.WHY, f"with {format_budget_limit(spec)}, it {why}"),),
                facts=BudgetOverJobs(budgets[key]),
                suspects=at("spec.selector") if is_in_manifests else (),
                about=f"jobs {budget.name}",
            )


def _blocked_nodes(budget: _Budget, drains: _Drains) -> Iterator[RiskOrigin]:
    """Report the nodes that cannot be drained because this budget blocks an eviction."""
    if any(target.change == CHANGED for target in budget.targets):
        return  # where its pods are is known only after the rollout
    pods_by_node = drains.pods_over_allowance(budget.item, budget.pods)
    blocked = drains.blocked(budget.item, budget.pods)
    if not blocked:
        return
    worst = max(blocked, key=lambda node: (len(blocked[node]), node))
    lines = [
        f"{node}: {part_of(len(stay), pods_by_node[node], 'pod')} "
        f"{inflect(len(stay), 'stays', 'stay')}"
        for node, stay in sorted(blocked.items())
    ]
    summary = drains.summaries[worst]
    reasons = blocked[worst][0].message, *drains.run(worst).held_by
    nodes = join_few_names([worst, *sorted(blocked.keys() - {worst})])
    yield RiskOrigin(
        budget.subject,
        f"{budget.subject} would block the drain of {nodes}",
        summary.cause,
        (
            *summary.rows,
            *(Row(Label.WHY, reason, is_detail=True) for reason in reasons),
            *(Row(Label.NODES, line, is_detail=True) for line in lines),
        ),
        facts=UndrainableNode(worst, _OPTIONS.flags),
        suspects=budget.suspects,
        about=f"nodes {budget.item.name}",
        amount=len(blocked),
    )


def _budgets(change: ChangeResult, in_manifests: Collection[str]) -> dict[str, _Budget]:
    """Return the disruption budgets to check.

    These are the budgets in the manifests, and those that cover a workload which the manifests
    change, or which the options suspect.
    """
    index = BudgetIndex(change.world.snapshot.all(PodDisruptionBudget))
    targets = {target.owner: target for target in change.targets}
    items = [_at_minimum(target, change.world.snapshot) for target in change.targets]
    items += [
        item
        for owner, item in change.world.store.workloads.items()
        if owner not in targets and owner_of(item.metadata) is None
    ]
    covered: dict[str, list[Object]] = {}
    for item in items:
        if isinstance(item, Pod | Scalable) and replicas_of(item):
            for key in index.of(template_pod(item)):
                covered.setdefault(key, []).append(item)
    budgets = {}
    for key, workloads in covered.items():
        of_manifests = [targets[o] for item in workloads if (o := Owner.of(item)) in targets]
        changed = [
            target
            for target in of_manifests
            if target.change != SAME
            or _is_smaller(target)
            or target.shown in change.options.suspected
        ]
        item = change.world.snapshot.all(PodDisruptionBudget)[key]
        name = ObjectName.of(item)
        if key in in_manifests or changed:
            subject = name if key in in_manifests else of_manifests[0].shown
            budgets[key] = _Budget(item, subject, tuple(of_manifests), tuple(workloads))
    return budgets


def _at_minimum(target: Target, cluster: Snapshot) -> Object:
    """Return a scaled-down workload with the replicas to which its autoscaler brings it back."""
    item = target.item
    if target.scaling or not (isinstance(item, Scalable) and item.replicas):
        return item
    scaler = scaler_of(ObjectIdentity.of(item), cluster)
    return item.with_replicas(max(item.replicas, scaler.minimum)) if scaler else item


def _is_smaller(target: Target) -> bool:
    return target.before is not None and replicas_of(target.item) < replicas_of(target.before)


class _Drains:
    """Simulates and caches the drains of single nodes in one state of the cluster."""

    def __init__(self, plane: ControlPlane, cluster: Callable[[], Snapshot]) -> None:
        self._plane = plane
        self._cluster = cluster
        self._runs: dict[str, DrainRun] = {}
        self.summaries: dict[str, Summary] = {}
        """For each node whose drain is sure to get stuck, the explanation of `simulate-drain`."""

    def count_pods(self, key: str) -> int:
        state = self._plane.initial_state(self._cluster())
        return sum(live.active for live in state.covered_pods(key))

    def pods_over_allowance(self, budget: PodDisruptionBudget, wanted: int) -> Counter[str]:
        """Count a budget's pods on each node that has more than it lets go at once."""
        state = self._plane.initial_state(self._cluster())
        pods = [live for live in state.covered_pods(key_of(budget)) if live.node and live.active]
        allowed = budget_health(budget.spec, sum(live.ready for live in pods), wanted).allowed
        if any(is_one_per_node(p.pod) or len(state.budgets.of(p.pod)) > 1 for p in pods):
            allowed = 0  # the API server refuses every eviction, whatever the numbers say
        nodes = state.cluster.nodes  # a pod can outlive its node
        pods_by_node = Counter(live.node for live in pods if live.node in nodes)
        return Counter({node: count for node, count in pods_by_node.items() if count > allowed})

    def blocked(self, budget: PodDisruptionBudget, wanted: int) -> dict[str, list[BlockedPod]]:
        """Return the nodes whose drains a budget blocks, each with the pods that stay."""
        pods_by_node = self.pods_over_allowance(budget, wanted)
        blocked = {}
        fullest_first = sorted(pods_by_node, key=lambda node: (-pods_by_node[node], node))
        for node in fullest_first[:MAX_DRAINED_NODES]:
            stay = [pod for pod in self.run(node).blocked if key_of(budget) in pod.budgets]
            if stay and node in self.summaries:
                blocked[node] = stay
        return blocked

    def run(self, node: str) -> DrainRun:
        if node not in self._runs:
            simulated = Maintenance(self._plane, self._cluster(), (node,), _OPTIONS).simulate()
            run = self._runs[node] = describe(simulated)
            if run.outcome is DrainOutcome.STUCK and not may_be_lifted(simulated):
                self.summaries[node] = blocked_summary(simulated, certain=True)
        return self._runs[node]
