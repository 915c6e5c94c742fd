"""Tests whether a Pending pod would fit if certain other pods were gone.

`summarize_preemption` reports what the scheduler's own preemption would do. `evaluate_what_ifs`
computes the scheduler's decision again for a copy of the cluster that lacks some pods: the
terminating ones, the old pods of the pod's own rollout, or pods of lower priority that a person
could delete. An `Attempt` is the result of one such scheduling cycle, and its `best_nodes` are the
best nodes that fit. Its `pre_enqueue_rejection` is set if the scheduler does not try the pod, as
with a gate, and its `prefilter_rejection` if it rejects the pod before any node is checked.
"""

import enum
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from kschedx.base.record import Record, field, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.base.work import extra_work_limit
from kschedx.diagnosis.forecasts.deletions import (
    claims_to_give_up,
    deletion_candidates,
    preempted_affinity_partners,
)
from kschedx.diagnosis.forecasts.waiting import WaitingSimulations
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.storage.attachments import unattachable_nodes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.model.cluster.wording.references import ObjectName, PodReference, TerminatingPod
from kschedx.model.cluster.workloads.ownership import ordinal_of, owner_of, pods_of, rollable_owner
from kschedx.model.ecosystem.taints import STARTUP_SUFFIXES, UNHEALTHY, UNREACHABLE
from kschedx.replay.engine.attempt import Attempt, Preemption, PreemptionCandidate
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.causes.legacy import UnhealthyNode
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.engine.traces import Traces
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.placing import quick_attempt

_MAX_DELETION_TRIALS: Final = 6
"""The number of sets of pods whose manual deletion is tested for one Pending pod."""


class PreemptionVerdict(enum.StrEnum):
    """The result of a preemption dry run."""

    WOULD_EVICT = "would-evict"
    CANNOT_HELP = "cannot-help"
    NOT_ELIGIBLE = "not-eligible"
    """The pod may not preempt other pods, or is already waiting for its victims to terminate."""
    NOT_CHECKED = "not-checked"
    """Evictions would free enough capacity, but a rule that was not checked may reject the pod."""
    DISABLED = "disabled"
    """Preemption is disabled in the scheduler's profile."""


class Victim(Record):
    """A pod that preemption would evict."""

    pod: PodReference
    budgets_violated: tuple[str, ...] = ()
    """The PodDisruptionBudgets ("namespace/name") that evicting the pod would violate."""
    terminating: bool = False
    """Whether the pod is already terminating."""

    @property
    def text(self) -> str:
        """A description of the victim, such as "prod/web-1 (priority 5), violates prod/web"."""
        budgets = join_names(self.budgets_violated)
        violates = f", violates {budgets}" if self.budgets_violated else ""
        terminating = ", already terminating" if self.terminating else ""
        return f"{self.pod.key} (priority {self.pod.priority}){violates}{terminating}"


def victims_of(candidate: PreemptionCandidate) -> tuple[Victim, ...]:
    """Return the pods that would be evicted from the candidate node, most important first."""
    return tuple(
        Victim(
            PodReference.of(victim.pod),
            candidate.violated_budgets_by_victim.get(victim.key, ()),
            victim.terminating,
        )
        for victim in candidate.victims
    )


class PreemptionSummary(Record):
    """The result of a preemption dry run: whether evicting pods would let the pod fit."""

    verdict: PreemptionVerdict
    why_not: str = ""
    """The scheduler's reason why preemption is not possible, or the rules that were not checked."""
    nodes: tuple[str, ...] = ()
    """Names of the best nodes on which to evict pods. If they tie, the scheduler may choose any."""
    victims: tuple[Victim, ...] = ()
    """The pods that preemption would evict on the first of `nodes`, most important first."""
    equals: tuple[PodReference, ...] = ()
    """Pods that may be evicted instead of `victims`, as their priority and start time are equal."""
    decided_by: str = ""
    """The criterion that makes the chosen node better than the other candidates."""
    candidate_count: int = 0
    budgets_read: bool = True
    """Whether PodDisruptionBudgets were read. If not, the evictions may violate one."""
    not_helpful_count: int = 0
    """The number of nodes where evicting pods cannot help."""
    nothing_to_evict_count: int = 0
    """The number of nodes that have no lower-priority pod to evict."""
    still_rejected: Mapping[str, int] = field(default_factory=dict)
    """The number of nodes for each cause that remains if all lower-priority pods are evicted."""

    @property
    def message(self) -> str:
        """The result of the preemption dry run, in one sentence."""
        match self.verdict:
            case PreemptionVerdict.WOULD_EVICT:
                return "; ".join(self._evictions())
            case PreemptionVerdict.NOT_ELIGIBLE | PreemptionVerdict.NOT_CHECKED:
                return self.why_not
            case PreemptionVerdict.DISABLED:
                return "disabled in the scheduler's profile"
            case PreemptionVerdict.CANNOT_HELP:
                return f"cannot help: {'; '.join(self._obstacles())}"

    @property
    def or_equals(self) -> str:
        """A phrase to append to the list of pods that preemption would evict."""
        return ", or others there that started at the same time" if self.equals else ""

    def _evictions(self) -> Iterator[str]:
        """Yield the clauses of `message` if preemption would evict pods."""
        node, *tied_nodes = self.nodes
        victims = [f"{victim.pod.key} (priority {victim.pod.priority})" for victim in self.victims]
        yield f"would evict {join_names(victims)} on {node}{self.or_equals}"
        if tied_nodes:
            yield f"{join_names(tied_nodes)} {inflect(len(tied_nodes), 'is', 'are')} equally good"
        violated = sorted(
            {budget for evicted in self.victims for budget in evicted.budgets_violated}
        )
        if violated:
            yield f"violates disruption budget {join_names(violated)}"
        elif self.budgets_read:
            yield "violates no disruption budget"
        else:
            yield "disruption budgets were not read"
        if self.decided_by:
            yield f"best of {self.candidate_count} nodes: {self.decided_by}"

    def _obstacles(self) -> Iterator[str]:
        """Yield the clauses of `message` if preemption cannot help."""
        if self.nothing_to_evict_count:
            verb = inflect(self.nothing_to_evict_count, "has", "have")
            nodes = format_count(self.nothing_to_evict_count, "node")
            yield f"{nodes} {verb} no pods of lower priority"
        for subject, count in self.still_rejected.items():
            yield (
                f"{subject} on {format_count(count, 'node')} even "
                "without all pods of lower priority"
            )
        if self.not_helpful_count:
            yield f"evicting pods does not help on {format_count(self.not_helpful_count, 'node')}"


def summarize_preemption(attempt: Attempt, cluster: ClusterView) -> PreemptionSummary | None:
    """Summarize whether preemption would help the pod in this scheduling attempt.

    Return None if the attempt has no preemption dry run, or ended before any node was checked.
    """
    preemption = attempt.preemption
    if preemption is None or attempt.prefilter_rejection is not None:
        return None
    if not preemption.enabled:
        return PreemptionSummary(PreemptionVerdict.DISABLED)
    if not preemption.eligible:
        why_not = preemption.ineligible_reason.rstrip(".")
        return PreemptionSummary(PreemptionVerdict.NOT_ELIGIBLE, why_not=why_not)
    if preemption.unknown_reason:
        return PreemptionSummary(PreemptionVerdict.NOT_CHECKED, why_not=preemption.unknown_reason)
    chosen = (
        preemption.candidates[preemption.nominatable_nodes[0]]
        if preemption.nominatable_nodes
        else None
    )
    return PreemptionSummary(
        PreemptionVerdict.WOULD_EVICT if chosen else PreemptionVerdict.CANNOT_HELP,
        nodes=preemption.nominatable_nodes,
        victims=victims_of(chosen) if chosen else (),
        equals=tuple(PodReference.of(pod.pod) for pod in chosen.alternative_victims)
        if chosen
        else (),
        decided_by=preemption.deciding_criterion,
        candidate_count=len(preemption.candidates),
        budgets_read=cluster.snapshot.was_read(PodDisruptionBudget),
        not_helpful_count=len(preemption.unresolvable_nodes),
        nothing_to_evict_count=len(preemption.nodes_without_victims),
        still_rejected=_count_remaining_causes(preemption),
    )


def _count_remaining_causes(preemption: Preemption) -> dict[str, int]:
    """Count the nodes for each cause that remains after all evictions, the most common first."""
    node_counts: Counter[str] = Counter()
    for group in Traces.of(preemption.still_rejecting_nodes).alike:
        group_size = len(group.causes_by_node)  # it has one entry for each node
        node_counts.update({cause.short_label(): group_size for cause in group.first_trace.causes})
    return dict(sorted(node_counts.items(), key=lambda item: (-item[1], item[0])))


TrySchedule = Callable[[PodView, ClusterView], tuple[str, ...]]
"""A function that schedules a pod on a modified cluster and returns its best nodes, if any."""


class AfterTerminating(Record):
    """A what-if result: the pod fits once the pods that are already terminating are gone."""

    pods: tuple[TerminatingPod, ...]
    nodes: tuple[str, ...]
    """The node that the pod gets afterwards; several if the scheduler may choose any of them."""


class Deadlock(Record):
    """A rollout deadlock, in which a new pod and the old pods wait for each other.

    The new pod fits only if old pods are deleted. The old pods stay until the new pod is Ready.
    """

    workload: ObjectName
    """The Deployment whose rollout is stuck."""
    max_unavailable: int
    """The Deployment's `maxUnavailable` as a number of pods, rounded as its controller does."""
    pods: tuple[PodReference, ...]
    """The Deployment's running pods of older revisions."""
    nodes: tuple[str, ...]
    """The node that the pod would get without the older pods; several if they tie."""
    because: str = ""
    """A clause on why the older pods stay, such as "as step 2 requires"; empty for the limit."""

    @property
    def message(self) -> str:
        """The rollout deadlock, described in one sentence."""
        older = inflect(len(self.pods), "pod", "pods")
        names = join_names([pod.key for pod in self.pods])
        used_up = ", used up" if self.max_unavailable else ""
        limit = f"maxUnavailable {self.max_unavailable}{used_up}"
        return (
            f"it fits only without the older {older} {names}, which {self.workload.kind} "
            f"{self.workload.name} keeps until it is Ready ({self.because or limit})"
        )

    @property
    def command(self) -> str:
        """The kschedx command that simulates the rollout step by step."""
        return _rollout_command(self.workload)


class Outdated(Record):
    """A pending StatefulSet pod that has an old revision and is not replaced automatically."""

    workload: ObjectName
    """The StatefulSet that owns the pod."""
    revision: str
    current_revision: str
    """The revision that the pod gets if it is recreated."""
    nodes: tuple[str, ...]
    """The node that the recreated pod would get; several if they tie."""
    rollout_completes: bool
    """Whether the whole rollout completes once the pod is recreated."""
    partition: int = 0
    """The StatefulSet's partition, if that keeps the pod at the old revision; otherwise 0."""
    index: int = 0
    """The pod's place among the replicas, which is the highest partition that updates it."""
    pods: tuple[str, ...] = ()
    """The pod and the other waiting pods of its revision, which the simulation has recreated."""

    @property
    def message(self) -> str:
        """One sentence on why the pod keeps its old revision, and where the new one would fit."""
        if self.partition:
            return (
                f"StatefulSet {self.workload.name} keeps it at the old revision {self.revision} "
                f"(partition {self.partition}); revision {self.current_revision} would get "
                f"{join_names(self.nodes, 'or')}"
            )
        return (
            f"it has the old revision {self.revision}; StatefulSet {self.workload.name} recreates "
            f"it with revision {self.current_revision}, which would get "
            f"{join_names(self.nodes, 'or')}, only once it is Ready or deleted"
        )

    @property
    def command(self) -> str:
        """The kschedx command that simulates the rollout step by step."""
        return _rollout_command(self.workload)


def _rollout_command(workload: ObjectName) -> str:
    target = f"{workload.kind.lower()}/{workload.namespace}/{workload.name}"
    return kschedx("simulate-upgrade", target)


class ByHand(Record):
    """A what-if result: the pod fits without lower-priority pods that are not evicted."""

    pods: tuple[str, ...]
    """The pods ("namespace/name") that would have to be deleted."""
    nodes: tuple[str, ...]
    """The node that the pod would get after the deletions; several if they tie."""
    near: tuple[str, ...] = ()
    """The pods that satisfy the pending pod's required pod affinity on the node.

    Preemption cannot help, because it would evict these pods too.
    """

    @classmethod
    def of(
        cls, pods: tuple[str, ...], nodes: tuple[str, ...], attempt: Attempt, cluster: ClusterView
    ) -> ByHand:
        """Create the result, and fill in `near` for the first of the `nodes`."""
        partners = preempted_affinity_partners(attempt, cluster)
        near = tuple(partner.key for partner in partners if partner.pod.spec.node_name == nodes[0])
        return cls(pods, nodes, near)


class WhatIf(Record):
    """Results of scheduling the pod without certain other pods; each is None if not applicable."""

    after_terminating: AfterTerminating | None = None
    deadlock: Deadlock | None = None
    outdated: Outdated | None = None
    by_hand: ByHand | None = None
    preempts_on: tuple[str, ...] = ()
    """The cordoned or unhealthy nodes on which the pod would preempt, once they have recovered."""
    fits_on: tuple[str, ...] = ()
    """Unhealthy nodes that the pod fits once they recover, and have stopped their old pods."""

    @property
    def recoverable_nodes(self) -> frozenset[str]:
        """The unavailable nodes whose recovery helps the pod, although they seem to be full."""
        return frozenset((*self.preempts_on, *self.fits_on))


NO_WHAT_IF = WhatIf()
"""The result if no what-if applies."""


def simulate_recreating_outdated(attempt: Attempt, waiting: WaitingSimulations) -> Outdated | None:
    """Simulate deleting a stuck StatefulSet pod that has an old revision, so that it is recreated.

    Return None if the pod is no such pod, if the StatefulSet would replace it anyway, or if the new
    pod gets no node either.
    """
    pod = attempt.pod.pod
    workload = rollable_owner(pod, waiting.cluster.snapshot)
    is_stuck = (
        not attempt.best_nodes and attempt.pre_enqueue_rejection is None and not pod.terminating
    )
    if workload is None or not (is_stuck and workload.numbers_pods_in_sequence):
        return None
    revision = pod.labels.get(REVISION_LABEL, "")
    current_revision = workload.newest_revision
    if not revision or not current_revision or revision == current_revision:
        return None

    # Delete the pod together with the other waiting pods that would get the current revision.
    index = (ordinal_of(pod) or 0) - workload.first_ordinal
    lowest_updated_index = min(index, workload.partition)
    other_keys = (
        other.key
        for other in pods_of(waiting.cluster.snapshot, workload)
        if other.key in waiting.cluster.waiting
        and other.labels.get(REVISION_LABEL) == revision
        and (ordinal_of(other) or 0) - workload.first_ordinal >= lowest_updated_index
    )
    deleted_keys = tuple(sorted({pod.key, *other_keys}))

    experiment = waiting.experiment(pod)
    blocking_partition = workload.partition if index < workload.partition else 0
    if blocking_partition and isinstance(experiment.item, Rollable):
        # Below the partition, a pod is recreated at the old revision. So lower the partition too.
        experiment = replace(experiment, item=experiment.item.with_partition(index))
    else:
        without_deletion = experiment.outcome(WantedOutcome.ANY)
        if without_deletion.reaches_goal or without_deletion.not_checked:
            return None  # the rollout ends without a deletion, or the simulation cannot tell

    cluster = waiting.cluster.without_objects(Pod, deleted_keys)
    outcome = replace(experiment, snapshot=cluster.snapshot).outcome(WantedOutcome.ANY)
    if not outcome.nodes or (outcome.stop and outcome.stop.pod == pod.key):
        return None  # the recreated pod gets no node either
    return Outdated(
        workload=ObjectName.of(workload),
        revision=revision,
        current_revision=current_revision,
        nodes=outcome.nodes[:1],
        rollout_completes=outcome.stop is None,
        partition=blocking_partition,
        index=index,
        pods=deleted_keys,
    )


def evaluate_what_ifs(attempt: Attempt, cluster: ClusterView, scheduler: Scheduler) -> WhatIf:
    """Test whether a pod that fits no node would fit if certain other pods were gone."""
    if (
        attempt.pre_enqueue_rejection is not None
        or attempt.prefilter_rejection is not None
        or attempt.best_nodes
    ):
        return NO_WHAT_IF

    def place(pod: PodView, cluster: ClusterView) -> tuple[str, ...]:
        return scheduler.place(pod, cluster).best_nodes

    preemption = attempt.preemption
    preempts = preemption is not None and preemption.enabled and preemption.nominatable_nodes
    return WhatIf(
        after_terminating=_try_without_terminating(attempt.pod, cluster, place),
        deadlock=_find_deadlock(attempt.pod, cluster, place),
        by_hand=None if preempts else _find_manual_deletion(attempt, cluster, scheduler),
        preempts_on=() if preempts else _preempts_once_recovered(attempt, cluster, scheduler),
        fits_on=fits_once_recovered(attempt, cluster, scheduler),
    )


def deadlock_of(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Deadlock | None:
    """Return the rollout deadlock that keeps this new pod Pending; None if there is none."""
    return _find_deadlock(
        pod, cluster, lambda view, without: scheduler.place(view, without).best_nodes
    )


def may_recover(cause: Cause) -> bool:
    """Return whether the cause is that a node is cordoned, unhealthy or starting."""
    if isinstance(cause, UntoleratedTaint):
        return cause.key.startswith(UNHEALTHY) or cause.key.endswith(STARTUP_SUFFIXES)
    return isinstance(cause, (NodeCordoned, UnhealthyNode))


def fits_once_recovered(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler
) -> tuple[str, ...]:
    """Return the unreachable nodes that would fit the pod once they are back.

    Such a node may seem full, because its evicted pods stay Terminating until its kubelet responds.
    """
    node_names = {pod.pod.spec.node_name for pod in cluster.terminating}
    dead_nodes = []
    for name in node_names:
        node = cluster.nodes[name]
        if any(taint.key == UNREACHABLE for taint in node.node.spec.taints):
            dead_nodes.append(node)
    can_check = dead_nodes and Ability.FILTER_NODE in scheduler.abilities
    rules = scheduler.rules_if_tried(attempt.pod, cluster) if can_check else None

    def fits(node: NodeView) -> bool:
        if rules is None or node.name not in attempt.traces:
            return False
        terminating = tuple(pod for pod in node.pods if pod.terminating)
        return all(map(may_recover, rules.trace(node, removed=terminating).causes))

    return tuple(sorted(node.name for node in dead_nodes if fits(node)))


def _preempts_once_recovered(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler
) -> tuple[str, ...]:
    """Return the nodes on which the pod could preempt, were they not cordoned or unhealthy."""
    priority = attempt.pod.priority
    taint_keys: set[str] = set()
    for group in attempt.grouped_traces.alike:
        for cause in filter(may_recover, group.first_trace.causes):
            if any(cluster.nodes[name].lowest_priority < priority for name in group.causes_by_node):
                # Only a taint has a key. A cordon is tolerated with the key of UNSCHEDULABLE.
                taint_keys.add(getattr(cause, "key", UNSCHEDULABLE.key))
    if not taint_keys:
        return ()
    # Simulate the recovery by letting the pod tolerate these taints.
    pod = attempt.pod.pod
    tolerations = *pod.spec.tolerations, *(Toleration(key, "Exists") for key in sorted(taint_keys))
    view = cluster.view(pod.with_spec(tolerations=tolerations))
    preemption = scheduler.attempt(view, cluster, every_rule=False).preemption
    return tuple(preemption.candidates) if preemption is not None and preemption.enabled else ()


def _try_without_terminating(
    pod: PodView, cluster: ClusterView, place: TrySchedule
) -> AfterTerminating | None:
    """Return where the pod fits once the terminating pods are gone; None if it fits nowhere."""
    terminating = cluster.terminating
    if not terminating:
        return None
    nodes = place(pod, cluster.without_pods(other.key for other in terminating))
    if not nodes:
        return None
    # Pods on other nodes only matter if none is terminating on the node itself.
    awaited = [other for other in terminating if other.pod.spec.node_name in nodes] or terminating
    now = cluster.snapshot.taken_at or pod.pod.metadata.creation_timestamp
    return AfterTerminating(tuple(TerminatingPod.of(other.pod, now) for other in awaited), nodes)


class KeptPods(NamedTuple):
    """The old pods that a rollout keeps until its new pod runs."""

    workload: Rollable
    pods: list[Pod]
    why: str
    """A clause that begins with "as"; empty if the reason is maxUnavailable."""


def find_kept_pods(pod: PodView, cluster: ClusterView) -> KeptPods | None:
    """Return the old pods that wait for this Pending pod; None if one of them may still stop."""
    snapshot = cluster.snapshot
    workload = rollable_owner(pod.pod, snapshot)
    replica_set = owner_of(pod.pod.metadata)
    if workload is None:
        return None
    # A DaemonSet with maxSurge starts the new pod beside the old one, on the same node.
    surges_on_node = workload.one_per_node and workload.needs_spare_capacity
    if not (workload.uses_replica_sets or workload.replica_limits or surges_on_node):
        return None

    runs = _has_node if cluster.lacks_nodes else cluster.runs
    running = list(filter(runs, pods_of(snapshot, workload)))
    if workload.uses_replica_sets:
        old_pods = [other for other in running if owner_of(other.metadata) != replica_set]
    else:
        label = workload.revision_label
        old_pods = [other for other in running if other.labels.get(label) != pod.labels.get(label)]
    available = sum(other.reports_ready is not False for other in running)
    # This is "" if maxUnavailable keeps the old pods, and None if one of them may still stop.
    why_kept = workload.why_old_pods_stay(pod.pod, len(running), available)
    if surges_on_node:
        old_pods = [other for other in old_pods if other.spec.node_name == target_node_of(pod.pod)]
        why_kept = "as its maxSurge is above 0"
    if not old_pods or why_kept is None:
        return None
    return KeptPods(workload, old_pods, why_kept)


def _has_node(pod: Pod) -> bool:
    return bool(pod.spec.node_name) and not (pod.terminal or pod.terminating)


def _find_deadlock(pod: PodView, cluster: ClusterView, place: TrySchedule) -> Deadlock | None:
    """Return the deadlock if the pod fits only without old pods that its rollout keeps for now."""
    kept = find_kept_pods(pod, cluster)
    if kept is None:
        return None
    workload, old_pods, why_kept = kept
    nodes = place(pod, cluster.without_pods(other.key for other in old_pods))
    if not nodes:
        return None
    references = tuple(map(PodReference.of, old_pods))
    limits = workload.replica_limits
    max_unavailable = 0 if limits is None else limits.max_unavailable
    return Deadlock(ObjectName.of(workload), max_unavailable, references, nodes, why_kept)


def _find_manual_deletion(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler
) -> ByHand | None:
    """Return the lower-priority pods whose manual deletion would let the pod fit, or None."""
    # This runs for every pod in the list of all Pending pods, so it gets a small share of work.
    is_out_of_work = extra_work_limit(1 / 25)
    pod = attempt.pod.pod
    for deletions in deletion_candidates(attempt, cluster)[:_MAX_DELETION_TRIALS]:
        keys = tuple(key for deletion in deletions for key in deletion.pods)
        freed = cluster.without_objects(Pod, keys)
        retry = quick_attempt(freed.view(pod), freed, scheduler)
        fits = retry.best_nodes and retry.outcome is FilterResult.FITS
        if fits and not unattachable_nodes(pod, retry.best_nodes, freed):
            placed = scheduler.bind(retry.pod, freed, retry.best_nodes[0])
            # The deletion is no solution if it only leaves other pods without a node.
            replacements_fit = all(
                claims_to_give_up(deletion.pods, pod, cluster, placed, scheduler) is not None
                for deletion in deletions
            )
            if replacements_fit:
                return ByHand.of(keys, retry.best_nodes, attempt, cluster)
        if is_out_of_work():
            break
    return None
