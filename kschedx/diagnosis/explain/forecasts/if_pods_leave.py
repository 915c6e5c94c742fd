"""Whether a pod would fit if certain pods were gone: by preemption, termination or a rollout."""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.published import Hidden, NodeNames, published
from kschedx.base.record import Record, field, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.base.work import extra_work_limit
from kschedx.diagnosis.explain.forecasts.deletions import (
    claims_left_behind,
    deletion_candidates,
    lost_partners,
)
from kschedx.diagnosis.explain.forecasts.waiting import WaitingSimulations
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.attachments import unattachable_nodes
from kschedx.model.cluster.daemon_pods import target_node_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import ordinal_of, owner_of, pods_of, rollable_owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.printed_commands import kschedx
from kschedx.model.cluster.references import ObjectName, PodReference, TerminatingPod
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import STARTING, UNHEALTHY, UNREACHABLE
from kschedx.replay.engine.attempt import Attempt, Preemption, PreemptionCandidate
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.causes.legacy import UnhealthyNode
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.engine.traces import Traces
from kschedx.replay.simulate.experiment import Wanted
from kschedx.replay.simulate.placing import quick_attempt

_MAX_DELETION_TRIALS: Final = 6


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
            PodReference.of(victim.pod), candidate.violated.get(victim.key, ()), victim.terminating
        )
        for victim in candidate.victims
    )


class PreemptionSummary(Record):
    """The result of a preemption dry run: whether evicting pods would let the pod fit."""

    verdict: PreemptionVerdict
    why_not: str = ""
    """The scheduler's reason why preemption is not possible, or the rules that were not checked."""
    nodes: NodeNames = ()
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

    @published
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
        node, *others = self.nodes
        victims = [f"{v.pod.key} (priority {v.pod.priority})" for v in self.victims]
        yield f"would evict {join_names(victims)} on {node}{self.or_equals}"
        if others:
            yield f"{join_names(others)} {inflect(len(others), 'is', 'are')} equally good"
        violated = sorted({budget for v in self.victims for budget in v.budgets_violated})
        if violated:
            yield f"violates disruption budget {join_names(violated)}"
        elif self.budgets_read:
            yield "violates no disruption budget"
        else:
            yield "disruption budgets were not read"
        if self.decided_by:
            yield f"best of {self.candidate_count} nodes: {self.decided_by}"

    def _obstacles(self) -> Iterator[str]:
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


def summarize(attempt: Attempt, cluster: ClusterView) -> PreemptionSummary | None:
    """Summarize whether preemption would help the pod in this scheduling attempt."""
    preemption = attempt.preemption
    if preemption is None or attempt.prefilter is not None:
        return None
    if not preemption.enabled:
        return PreemptionSummary(PreemptionVerdict.DISABLED)
    if not preemption.eligible:
        why_not = preemption.ineligible_reason.rstrip(".")
        return PreemptionSummary(PreemptionVerdict.NOT_ELIGIBLE, why_not=why_not)
    if preemption.unknown_reason:
        return PreemptionSummary(PreemptionVerdict.NOT_CHECKED, why_not=preemption.unknown_reason)
    chosen = preemption.candidates[preemption.nominated[0]] if preemption.nominated else None
    return PreemptionSummary(
        PreemptionVerdict.WOULD_EVICT if chosen else PreemptionVerdict.CANNOT_HELP,
        nodes=preemption.nominated,
        victims=victims_of(chosen) if chosen else (),
        equals=tuple(PodReference.of(pod.pod) for pod in chosen.equivalent_pods) if chosen else (),
        decided_by=preemption.decided_by,
        candidate_count=len(preemption.candidates),
        budgets_read=cluster.snapshot.read(PodDisruptionBudget),
        not_helpful_count=len(preemption.not_helpful),
        nothing_to_evict_count=len(preemption.no_victims),
        still_rejected=_still_rejected(preemption),
    )


def _still_rejected(preemption: Preemption) -> dict[str, int]:
    nodes: Counter[str] = Counter()
    for group in Traces.of(preemption.still_rejected).alike:
        nodes.update({cause.subject(): len(group.causes) for cause in group.example.causes})
    return dict(sorted(nodes.items(), key=lambda item: (-item[1], item[0])))


TrySchedule = Callable[[PodView, ClusterView], tuple[str, ...]]
"""A function that schedules a pod on a modified cluster and returns its best nodes, if any."""


class AfterTerminating(Record):
    """A what-if result: the pod fits once the pods that are already terminating are gone."""

    pods: tuple[TerminatingPod, ...]
    nodes: NodeNames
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
    nodes: NodeNames
    """The node that the pod would get without the older pods; several if they tie."""
    because: Hidden[str] = ""
    """A clause on why the older pods stay, such as "as step 2 requires"; empty for the limit."""

    @published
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

    @published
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
    nodes: NodeNames
    """The node that the recreated pod would get; several if they tie."""
    rollout_completes: bool
    """Whether the whole rollout completes once the pod is recreated."""
    partition: int = 0
    """The StatefulSet's partition, if that keeps the pod at the old revision; otherwise 0."""
    index: Hidden[int] = 0
    """The pod's place among the replicas, which is the highest partition that updates it."""
    pods: Hidden[tuple[str, ...]] = ()
    """The pod and the other waiting pods of its revision, which the simulation has recreated."""

    @published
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

    @published
    def command(self) -> str:
        """The kschedx command that simulates the rollout step by step."""
        return _rollout_command(self.workload)


def _rollout_command(workload: ObjectName) -> str:
    place = f"{workload.kind.lower()}/{workload.namespace}/{workload.name}"
    return kschedx("simulate-upgrade", place)


class ByHand(Record):
    """A what-if result: the pod fits without lower-priority pods that are not evicted."""

    pods: tuple[str, ...]
    """The pods ("namespace/name") that would have to be deleted."""
    nodes: NodeNames
    """The node that the pod would get after the deletions; several if they tie."""
    near: tuple[str, ...] = ()
    """The pods that satisfy the pending pod's required pod affinity on the node.

    Preemption cannot help, because it would evict these pods too.
    """

    @classmethod
    def of(
        cls, pods: tuple[str, ...], nodes: NodeNames, attempt: Attempt, cluster: ClusterView
    ) -> ByHand:
        partners = lost_partners(attempt, cluster)
        return cls(pods, nodes, tuple(p.key for p in partners if p.pod.spec.node_name == nodes[0]))


class WhatIf(Record):
    """Results of scheduling the pod without certain other pods; each is null if not applicable."""

    after_terminating: AfterTerminating | None = None
    deadlock: Deadlock | None = None
    outdated: Outdated | None = None
    by_hand: ByHand | None = None
    preempts_on: Hidden[tuple[str, ...]] = ()
    """The cordoned or unhealthy nodes on which the pod would preempt, once they have recovered."""
    fits_on: Hidden[tuple[str, ...]] = ()
    """Unhealthy nodes that the pod fits once they recover, and have stopped their old pods."""

    @property
    def recoverable(self) -> frozenset[str]:
        """The unavailable nodes whose recovery helps the pod, although they seem to be full."""
        return frozenset((*self.preempts_on, *self.fits_on))


NOTHING = WhatIf()


def outdated(attempt: Attempt, waiting: WaitingSimulations) -> Outdated | None:
    """Simulate deleting a stuck StatefulSet pod that has an old revision, so that it is recreated.

    Return None if the StatefulSet would replace it anyway, or if the new pod gets no node either.
    """
    pod = attempt.pod.pod
    item = rollable_owner(attempt.pod.pod, waiting.cluster.snapshot)
    is_stuck = not (attempt.winners or attempt.held is not None or pod.terminating)
    if item is None or not (is_stuck and item.numbers_pods_in_sequence):
        return None
    revision = pod.labels.get(REVISION_LABEL, "")
    current = item.newest_revision
    if not revision or not current or revision == current:
        return None
    index = (ordinal_of(pod) or 0) - item.first_ordinal
    others = (
        other.key
        for other in pods_of(waiting.cluster.snapshot, item)
        if other.key in waiting.cluster.waiting
        and other.labels.get(REVISION_LABEL) == revision
        and (ordinal_of(other) or 0) - item.first_ordinal >= min(index, item.partition)
    )
    pods = tuple(sorted({pod.key, *others}))
    experiment = waiting.experiment(pod)
    partition = item.partition if index < item.partition else 0
    if partition and isinstance(experiment.item, Rollable):
        experiment = replace(experiment, item=experiment.item.with_partition(index))
    elif (anyway := experiment.outcome(Wanted.ANY)).reaches_goal or anyway.not_checked:
        return None
    without = waiting.cluster.without_objects(Pod, pods)
    after = replace(experiment, snapshot=without.snapshot).outcome(Wanted.ANY)
    if not after.nodes or (after.stop and after.stop.pod == pod.key):
        return None
    name = ObjectName.of(item)
    completes = after.stop is None
    return Outdated(name, revision, current, after.nodes[:1], completes, partition, index, pods)


def what_if(attempt: Attempt, cluster: ClusterView, scheduler: Scheduler) -> WhatIf:
    """Test whether a pod that fits no node would fit if certain other pods were gone."""
    if attempt.held is not None or attempt.prefilter is not None or attempt.winners:
        return NOTHING

    def place(pod: PodView, cluster: ClusterView) -> tuple[str, ...]:
        return scheduler.place(pod, cluster).winners

    preemption = attempt.preemption
    preempts = preemption is not None and preemption.enabled and preemption.nominated
    return WhatIf(
        after_terminating=_after_terminating(attempt.pod, cluster, place),
        deadlock=_deadlock(attempt.pod, cluster, place),
        by_hand=None if preempts else _by_hand(attempt, cluster, scheduler),
        preempts_on=() if preempts else _preempts_once_recovered(attempt, cluster, scheduler),
        fits_on=fits_once_recovered(attempt, cluster, scheduler),
    )


def deadlock_of(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Deadlock | None:
    """Return the old pods that stay until this pod of their rollout runs, but hold its place."""
    return _deadlock(pod, cluster, lambda view, without: scheduler.place(view, without).winners)


def may_recover(cause: Cause) -> bool:
    """Return whether the cause is that a node is cordoned, unhealthy or starting."""
    if isinstance(cause, UntoleratedTaint):
        return cause.key.startswith(UNHEALTHY) or cause.key.endswith(STARTING)
    return isinstance(cause, (NodeCordoned, UnhealthyNode))


def fits_once_recovered(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler
) -> tuple[str, ...]:
    """Return the dead nodes that only seem full, because their pods stay Terminating."""
    nodes = (cluster.nodes[name] for name in {p.pod.spec.node_name for p in cluster.terminating})
    dead = [node for node in nodes if any(t.key == UNREACHABLE for t in node.node.spec.taints)]
    can_check = dead and Ability.FILTER_NODE in scheduler.abilities
    rules = scheduler.rules_if_tried(attempt.pod, cluster) if can_check else None

    def fits(node: NodeView) -> bool:
        if rules is None or node.name not in attempt.traces:
            return False
        gone = tuple(pod for pod in node.pods if pod.terminating)
        return all(map(may_recover, rules.trace(node, removed=gone).causes))

    return tuple(sorted(node.name for node in dead if fits(node)))


def _preempts_once_recovered(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler
) -> tuple[str, ...]:
    keys = {
        getattr(cause, "key", UNSCHEDULABLE.key)
        for group in attempt.grouped.alike
        for cause in filter(may_recover, group.example.causes)
        if any(cluster.nodes[name].lowest_priority < attempt.pod.priority for name in group.causes)
    }
    if not keys:
        return ()
    pod = attempt.pod.pod
    tolerations = *pod.spec.tolerations, *(Toleration(key, "Exists") for key in sorted(keys))
    view = cluster.view(pod.with_spec(tolerations=tolerations))
    preemption = scheduler.attempt(view, cluster, every_rule=False).preemption
    return tuple(preemption.candidates) if preemption is not None and preemption.enabled else ()


def _after_terminating(
    pod: PodView, cluster: ClusterView, place: TrySchedule
) -> AfterTerminating | None:
    leaving = cluster.terminating
    nodes = place(pod, cluster.without_pods(p.key for p in leaving)) if leaving else ()
    if not nodes:
        return None
    # Pods on other nodes only matter if none is terminating on the node itself.
    there = [p for p in leaving if p.pod.spec.node_name in nodes] or leaving
    taken_at = cluster.snapshot.taken_at or pod.pod.metadata.creation_timestamp
    return AfterTerminating(tuple(TerminatingPod.of(p.pod, taken_at) for p in there), nodes)


def _deadlock(pod: PodView, cluster: ClusterView, place: TrySchedule) -> Deadlock | None:
    snapshot = cluster.snapshot
    deployment = rollable_owner(pod.pod, snapshot)
    replica_set = owner_of(pod.pod.metadata)
    if deployment is None:
        return None
    surges_on_node = deployment.one_per_node and deployment.needs_spare_capacity
    if not (deployment.uses_replica_sets or deployment.replica_limits or surges_on_node):
        return None
    running = [other for other in pods_of(snapshot, deployment) if cluster.runs(other)]
    if deployment.uses_replica_sets:
        older = [other for other in running if owner_of(other.metadata) != replica_set]
    else:
        label = deployment.revision_label
        older = [other for other in running if other.labels.get(label) != pod.labels.get(label)]
    available = sum(other.reports_ready is not False for other in running)
    because = deployment.why_old_pods_stay(pod.pod, len(running), available)
    if surges_on_node:
        older = [other for other in older if other.spec.node_name == target_node_of(pod.pod)]
        because = "as its maxSurge is above 0"
    if not older or because is None:
        return None
    nodes = place(pod, cluster.without_pods(other.key for other in older))
    if not nodes:
        return None
    references = tuple(map(PodReference.of, older))
    limits = deployment.replica_limits
    unavailable = 0 if limits is None else limits.max_unavailable
    return Deadlock(ObjectName.of(deployment), unavailable, references, nodes, because)


def _by_hand(attempt: Attempt, cluster: ClusterView, scheduler: Scheduler) -> ByHand | None:
    """Return the lower-priority pods whose manual deletion would let the pod fit, or None."""
    is_enough = extra_work_limit(1 / 25)  # this runs for every pod of an overview
    pod = attempt.pod.pod
    for deletions in deletion_candidates(attempt, cluster)[:_MAX_DELETION_TRIALS]:
        keys = tuple(key for each in deletions for key in each.pods)
        without = cluster.without_objects(Pod, keys)
        after = quick_attempt(without.view(pod), without, scheduler)
        fits = after.winners and after.outcome is FilterResult.FITS
        if fits and not unattachable_nodes(pod, after.winners, without):
            placed = scheduler.bind(after.pod, without, after.winners[0])
            claims = (
                claims_left_behind(d.pods, pod, cluster, placed, scheduler) for d in deletions
            )
            if None not in claims:
                return ByHand.of(keys, after.winners, attempt, cluster)
        if is_enough():
            break
    return None
