"""Finds the PodDisruptionBudgets that would block the drain of a node after a change.

The harm shows only later, such as in the next cluster upgrade. There are four cases: a budget
never allows an eviction, as with minAvailable 2 over 2 replicas; it selects the pods of a Job; it
cannot count its pods for another reason; or the simulated drain of a node gets stuck at it. A
`Target` is a workload that the change writes. A `RiskOrigin` names the object to report, describes
the problem, and points to the fields at fault.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.deploy.target import CHANGED, SAME, Target, template_pod
from kschedx.changes.detection.budget_drains import DRAIN_OPTIONS, BudgetDrains, DrainedNodes
from kschedx.changes.detection.facts import (
    BudgetCannotCount,
    BudgetNeverAllows,
    BudgetOverJobs,
    UndrainableNode,
)
from kschedx.changes.detection.pod_counts import format_part_of_total
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.suspects import BUDGET_LIMIT, fields_at
from kschedx.changes.detection.uncounted_budgets import is_evicted_in_drain, pods_against_count
from kschedx.changes.scenarios.drain.report import BlockedPod
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.budgets import (
    BudgetIndex,
    forbids_every_eviction,
    format_budget_limit,
    needs_replica_count,
    never_allows_eviction,
    new_or_changed_budgets,
)
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node, owner_of, replicas_of
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.unseen_places import later_room_doubt


class _Budget(Record):
    """A disruption budget to check, with the workloads that it covers."""

    item: PodDisruptionBudget
    subject: ObjectName
    """The object to report. This is the budget if it is in the manifests, else a workload."""
    targets: tuple[Target, ...]
    """The workloads in the manifests that the budget covers."""
    workloads: tuple[Object, ...]
    """All workloads that the budget covers, in the cluster or in the manifests."""
    daemon_pods: int
    """The number of covered pods of DaemonSets. No drain evicts them, but they count as healthy."""

    @property
    def pods(self) -> int:
        """The total number of replicas of the covered workloads."""
        return sum(map(replicas_of, self.workloads))

    @property
    def suspect_fields(self) -> tuple[SuspectField, ...]:
        """The manifest fields to blame for the blocked drain.

        They are `maxUnavailable` and `minAvailable` if the risk is about the PodDisruptionBudget
        itself. If it is about a workload, the field is `spec.replicas`.
        """
        return BUDGET_LIMIT if self.is_subject else fields_at("spec.replicas")

    @property
    def grows_back(self) -> bool:
        """Whether an autoscaler will add pods to a covered workload, which the simulation lacks."""
        # `workloads` has a resized copy in place of such a target's `item`.
        return any(target.item not in self.workloads for target in self.targets)

    @property
    def is_subject(self) -> bool:
        """Whether the risk is reported for the budget itself, and not for a workload."""
        return self.subject == ObjectName.of(self.item)


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield a risk for each budget that never allows an eviction, or makes a drain get stuck."""
    options = change.options
    plane = change.control_plane
    written = _written_budgets(change) if change.looks_ahead else set()
    # A new workload need not be a target. A Helm hook, for example, is not.
    creates_workload = any(
        isinstance(write.after.typed_object, Workload) and write.before.typed_object is None
        for write in change.writes
    )
    if not (written or change.targets or (change.looks_ahead and creates_workload)):
        return iter(())
    origins = list(_budgets_over_jobs(change, written))
    doubts: list[Doubt] = []
    drains_after = BudgetDrains(
        plane, lambda: change.worst_run.result.snapshot, drains_each_node=options.drains_each_node
    )
    drains_before = BudgetDrains(plane, lambda: change.before)
    uncounted = dict(_budgets_that_cannot_count(change, written))
    origins += _newly_uncounted(uncounted, change, drains_before)
    budgets = _budgets_to_check(change, written)
    for key in sorted(budgets.keys() - uncounted):
        budget = budgets[key]
        old = _excusing_version(change, key)
        old_pod_count = drains_before.count_pods(key) if old else 0
        # The budget allowed no eviction before the change either.
        if old and old_pod_count and never_allows_eviction(old.spec, old_pod_count):
            continue
        if never_allows_eviction(budget.item.spec, budget.pods + budget.daemon_pods):
            origins.append(_describe_never_allowing(budget))
            continue
        # `max_explained_losses` is 0 when a fix is tested. Each drain would take as long as that
        # whole test.
        if not options.max_explained_losses or budget.grows_back:
            continue
        if change.before.lacks_rest_of_cluster:  # a drain needs all nodes and pods
            if options.drains_each_node:  # no other drain depends on room
                doubts += _doubts_about_room(budget, drains_after, change.before)
            continue
        drained = _newly_blocked(budget, drains_after, old, drains_before)
        if drained.blocked:
            origin = _describe_blocked_nodes(budget, drained.blocked, drains_after)
            origins.append(origin if options.drains_each_node else _with_shared_cause(origin))
        elif drained.untried:
            doubts.append(_doubt_about_untried_nodes(budget, drained.untried))
    risks = (Risk.of(RiskCode.BLOCKS_DRAIN, RiskTopic.BLOCKS_DRAIN, origin) for origin in origins)
    return iter((*risks, *doubts))


def _excusing_version(change: ChangeResult, key: str) -> PodDisruptionBudget | None:
    """Return the budget as it was before the change, unless what it blocked then counts too."""
    options = change.options
    reports_existing = options.reports_existing_problems or key in options.also_tested_budgets
    return None if reports_existing else change.before.get(PodDisruptionBudget, key)


def _newly_uncounted(
    uncounted: Mapping[str, RiskOrigin], change: ChangeResult, before: BudgetDrains
) -> Iterator[RiskOrigin]:
    """Yield the reports of the `uncounted` budgets, unless their earlier state excuses them."""
    for key, origin in uncounted.items():
        old = _excusing_version(change, key)
        if not (old and before.cannot_count(old)):
            yield origin


def _newly_blocked(
    budget: _Budget, after: BudgetDrains, old: PodDisruptionBudget | None, before: BudgetDrains
) -> DrainedNodes:
    """Drain the nodes of a budget. The result is empty if its `old` version blocked one too."""
    if any(target.difference == CHANGED for target in budget.targets):
        return DrainedNodes({}, [])  # the nodes of the pods are known only after the rollout
    drained = after.drain_each(budget.item, budget.pods)
    may_block = drained.blocked or drained.untried
    if may_block and old and before.drain_each(old, before.count_pods(key_of(old))).blocked:
        return DrainedNodes({}, [])
    return drained


def _with_shared_cause(origin: RiskOrigin) -> RiskOrigin:
    """Let the budgets that block a drain together, as over the same pod, share one finding."""
    assert isinstance(origin.facts, UndrainableNode)
    return replace(
        origin,
        cause=(origin.label,),
        shared_cause_key=(origin.object.namespace, origin.facts.node, origin.label),
        plural_predicate=f"would block the drain of {origin.facts.node}",
    )


def _doubts_about_room(budget: _Budget, drains: BudgetDrains, cluster: Snapshot) -> Iterator[Doubt]:
    """Yield `room` if a drain goes on only once an evicted pod of the budget runs elsewhere."""
    if drains.pods_over_allowance(budget.item, budget.pods):
        clause = f"{ObjectName.of(budget.item)} lets a drain finish only if evicted pods find room"
        yield later_room_doubt(budget.subject, clause, cluster)


def _written_budgets(change: ChangeResult) -> set[str]:
    """Return the "namespace/name" of each budget that the change creates or alters.

    With the option `reports_existing_problems`, a budget that is written without any difference
    counts too, and so do the `also_tested_budgets`.
    """
    keys = set(map(key_of, new_or_changed_budgets(change.before, change.world.snapshot)))
    keys.update(change.options.also_tested_budgets)
    if change.options.reports_existing_problems:
        for write in change.writes:
            if write.name.kind == PodDisruptionBudget.kind_name:
                keys.add(f"{write.name.namespace}/{write.name.name}")
    return keys


def _describe_never_allowing(budget: _Budget) -> RiskOrigin:
    workloads = join_few_names([str(ObjectName.of(item)) for item in budget.workloads])
    limit = format_budget_limit(budget.item.spec)
    pods = format_count(budget.pods, "pod")
    return RiskOrigin(
        budget.subject,
        f"{ObjectName.of(budget.item)} would never allow an eviction",
        f"it has {limit}, and covers {pods} of {workloads}",
        (Row(Label.HARM, "a node with such a pod cannot be drained"),),
        facts=BudgetNeverAllows(budget.item, budget.pods),
        suspect_fields=budget.suspect_fields,
        about=budget.item.name,
    )


def _budgets_over_jobs(change: ChangeResult, in_manifests: Collection[str]) -> Iterator[RiskOrigin]:
    """Report disruption budgets that block evictions because they select the pods of a Job.

    A budget with `maxUnavailable`, or a percentage in `minAvailable`, needs the replica count
    of each pod's controller. A Job has no replica count. Either the Job must be written by the
    change, or the budget, whose key is then in `in_manifests`.

    Upstream: pkg/controller/disruption/disruption.go getExpectedScale (v1.35.4).
    """
    budgets = change.world.snapshot.all(PodDisruptionBudget)
    index = BudgetIndex(budgets)
    # Some created objects, such as hooks, are not targets.
    items = {
        write.name: write.after.typed_object
        for write in change.writes
        if write.after.typed_object and write.before.typed_object is None
    }
    items |= {target.shown_name: target.item for target in change.targets}
    new_jobs = {
        name: item
        for name, item in items.items()
        if isinstance(item, Workload) and item.runs_to_completion
    }
    stored = change.world.snapshot.all(Job).values() if in_manifests else ()
    # A stored Job is named by its owner, such as a CronJob, if it has one.
    stored_jobs = {ObjectName(*(owner_of(job.metadata) or Owner.of(job))): job for job in stored}
    jobs_by_budget: dict[str, list[ObjectName]] = {}
    for name, job in (stored_jobs | new_jobs).items():
        for key in index.covering(_pod_of_job(job)):
            if name in new_jobs or key in in_manifests:
                jobs_by_budget.setdefault(key, []).append(name)
    for key, names in sorted(jobs_by_budget.items()):
        spec = budgets[key].spec
        budget = ObjectName.of(budgets[key])
        if needs_replica_count(spec):
            is_in_manifests = key in in_manifests
            why = (
                f"with {format_budget_limit(spec)}, it allows no eviction "
                "while one of those pods exists, finished or not"
            )
            yield RiskOrigin(
                budget if is_in_manifests else names[0],
                f"{budget} would block drains",
                f"it also selects the pods of {join_few_names(sorted(map(str, names)))}",
                (Row(Label.WHY, why),),
                facts=BudgetOverJobs(budgets[key]),
                suspect_fields=fields_at("spec.selector") if is_in_manifests else (),
                about=f"jobs {budget.name}",
            )


def _budgets_that_cannot_count(
    change: ChangeResult, in_manifests: Collection[str]
) -> Iterator[tuple[str, RiskOrigin]]:
    """Yield the key and the report of each budget that lacks a replica count, but not for a Job.

    The budget must be `in_manifests`, or cover a workload that the change alters.
    """
    world = change.world
    budgets = world.snapshot.all(PodDisruptionBudget)
    subjects = {
        key: target.shown_name
        for target in change.targets
        if target.difference != SAME
        for key in world.budgets.covering(template_pod(target.item))
    }
    subjects |= {key: ObjectName.of(budgets[key]) for key in in_manifests if key in budgets}
    for key, pods in sorted(_pods_by_budget(world, subjects).items()):
        budget = budgets[key]
        at_fault = [
            live
            for live in pods_against_count(budget, pods, world.store.workloads)
            if live.owner is None or live.owner.kind != Job.kind_name
        ]
        if not at_fault:
            continue
        names = name_pods(at_fault, world, budget.namespace)
        lack = "a controller with replicas" if at_fault[0].owner else "a controller"
        harm = "it allows no eviction, so a node with one of its pods cannot be drained"
        limit = format_budget_limit(budget.spec)
        problem = "cannot count its pods"
        reason = f"{limit} needs a replica count, but it selects {names} without {lack}"
        rows = [Row(Label.HARM, harm)]
        if forbids_every_eviction(budget.spec):  # so a count would not help
            rows.append(Row(Label.THEN, f"it also {problem}: {reason}"))
            problem = "would never allow an eviction"
            reason = f"it has {limit}"
        origin = RiskOrigin(
            subjects[key],
            f"{ObjectName.of(budget)} {problem}",
            reason,
            tuple(rows),
            facts=BudgetCannotCount(budget, sum(live.ready for live in pods)),
            suspect_fields=BUDGET_LIMIT if key in in_manifests else (),
            about=f"count {budget.name}",
        )
        yield key, origin


def _pods_by_budget(world: World, keys: Collection[str]) -> dict[str, list[LivePod]]:
    """Return the pods of each of these budgets that has any."""
    pods: dict[str, list[LivePod]] = {}
    for namespace in {key.partition("/")[0] for key in keys}:
        for live in world.store.pods.in_namespace(namespace):
            for key in world.budgets.covering(live.pod):
                if key in keys:
                    pods.setdefault(key, []).append(live)
    return pods


def _pod_of_job(job: Workload) -> Pod:
    """Return a pod with the labels that a Job's pods have, for selectors to match."""
    pod = template_pod(job)
    labels = {**job.name_labels, **pod.labels}
    return replace(pod, metadata=replace(pod.metadata, labels=labels))


def _doubt_about_untried_nodes(budget: _Budget, nodes: Sequence[str]) -> Doubt:
    origin = RiskOrigin(
        budget.subject,
        f"{ObjectName.of(budget.item)} may block the drain of {join_few_names(sorted(nodes))}",
        "room for its pods is short, and they run on too many nodes to drain each",
        (Row(Label.NOTE, "kschedx simulate-drain --each simulates the drain of every node"),),
        about=f"nodes {budget.item.name}",
    )
    return Doubt.of(origin, is_about_outcome=False)


def _describe_blocked_nodes(
    budget: _Budget, blocked: Mapping[str, Sequence[BlockedPod]], drains: BudgetDrains
) -> RiskOrigin:
    """Return one report on all nodes whose drain this budget blocks."""
    pods_by_node = drains.pods_over_allowance(budget.item, budget.pods)
    worst_node = max(blocked, key=lambda node: (len(blocked[node]), node))
    lines = [
        f"{node}: {format_part_of_total(len(staying_pods), pods_by_node[node], 'pod')} "
        f"{inflect(len(staying_pods), 'stays', 'stay')}"
        for node, staying_pods in sorted(blocked.items())
    ]
    summary = drains.summaries[worst_node]
    reasons = blocked[worst_node][0].message, *drains.run(worst_node).held_by
    nodes = join_few_names([worst_node, *sorted(blocked.keys() - {worst_node})])
    return RiskOrigin(
        budget.subject,
        f"{budget.subject} would block the drain of {nodes}",
        summary.cause,
        (
            *summary.rows,
            *(Row(Label.WHY, reason, is_detail=True) for reason in reasons),
            *(Row(Label.NODES, line, is_detail=True) for line in lines),
        ),
        facts=UndrainableNode(worst_node, DRAIN_OPTIONS.flags),
        suspect_fields=budget.suspect_fields,
        about=f"nodes {budget.item.name}",
        amount=len(blocked),
    )


def _budgets_to_check(change: ChangeResult, in_manifests: Collection[str]) -> dict[str, _Budget]:
    """Return the disruption budgets to check, by "namespace/name".

    These are the budgets whose keys are `in_manifests`, and those that cover a workload which the
    change alters, or which the options name as `also_tested_workloads`.
    """
    index = BudgetIndex(change.world.snapshot.all(PodDisruptionBudget))
    targets = {target.owner: target for target in change.targets}
    items = [_at_autoscaler_minimum(target, change.world.snapshot) for target in change.targets]
    # Workloads with an owner, such as ReplicaSets, are left out so that no pod counts twice.
    items += [
        item
        for owner, item in change.world.store.workloads.items()
        if owner not in targets and owner_of(item.metadata) is None
    ]
    namespaces = {key.partition("/")[0] for key in in_manifests}
    namespaces.update(owner.namespace for owner in targets)
    pods = [
        live
        for namespace in sorted(namespaces)
        if change.world.snapshot.in_namespace(PodDisruptionBudget, namespace)
        for live in change.world.store.pods.in_namespace(namespace)
    ]
    items += [
        live.pod
        for live in pods
        if live.owner is None and is_evicted_in_drain(live) and Owner.of(live.pod) not in targets
    ]
    workloads_by_budget: dict[str, list[Object]] = {}
    for item in items:
        if isinstance(item, Pod | Scalable) and replicas_of(item):
            for key in index.covering(template_pod(item)):
                workloads_by_budget.setdefault(key, []).append(item)
    daemons = Counter(
        key
        for live in pods
        if live.ready and is_one_per_node(live.pod)
        for key in index.covering(live.pod)
    )
    budgets = {}
    for key, workloads in workloads_by_budget.items():
        covered_targets = [targets[owner] for owner in map(Owner.of, workloads) if owner in targets]
        covers_change = any(
            target.difference != SAME
            or _is_smaller(target)
            or target.shown_name in change.options.also_tested_workloads
            for target in covered_targets
        )
        if key in in_manifests or covers_change:
            budget = change.world.snapshot.all(PodDisruptionBudget)[key]
            subject = (
                ObjectName.of(budget) if key in in_manifests else covered_targets[0].shown_name
            )
            budgets[key] = _Budget(
                budget, subject, tuple(covered_targets), tuple(workloads), daemons[key]
            )
    return budgets


def _at_autoscaler_minimum(target: Target, cluster: Snapshot) -> Object:
    """Return a target's workload, raised to its autoscaler's minimum if it has fewer replicas."""
    item = target.item
    # With `scaling`, the item already has the replicas at which its autoscaler settles.
    if target.scaling or not (isinstance(item, Scalable) and item.replicas):
        return item
    scaler = scaler_of(ObjectIdentity.of(item), cluster)
    return item.with_replicas(max(item.replicas, scaler.minimum)) if scaler else item


def _is_smaller(target: Target) -> bool:
    return target.stored is not None and replicas_of(target.item) < replicas_of(target.stored)
